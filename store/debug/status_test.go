package debug

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestPlots(t *testing.T) {
	testenv.Sequential(t)
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		h := newHandler(t, s, Options{})
		send := connect(t, s)
		time.Sleep(pointInterval / 2)
		str := types.NewString[string](s, "k")
		_, _, _ = str.Get(t.Context())
		require.NoError(t, str.SetFor(t.Context(), "v", time.Millisecond))
		for range 3 {
			send("EXISTS", "k")
		}
		time.Sleep(pointInterval)
		page := plain(get(t, h, ""))
		require.Contains(t, page, "typed 2 RESP 3")
		require.Contains(t, page, "reads 75%")
		require.Contains(t, page, "expired 1 evicted 0")

		send("CONFIG", "RESETSTAT")
		time.Sleep(pointInterval)
		last := h.history.all()[1]
		require.GreaterOrEqual(t, min(last.resp, last.hits, last.misses, last.expired), int64(0))

		time.Sleep(time.Hour)
		require.Len(t, h.history.all(), maxPoints)
		require.Contains(t, get(t, h, ""), "10 min ago")
		require.NotContains(t, get(t, h, ""), "NaN")
	})
}

func TestFailedSaveIsAProblem(t *testing.T) {
	full := &failingSnapshots{err: fmt.Errorf("x: %w", syscall.ENOSPC)}
	s := openStore(t, store.Durability{Snapshots: full, NoLog: true})
	h := newHandler(t, s, Options{})
	require.NotContains(t, get(t, h, ""), `role="alert"`)
	require.Error(t, s.Save(t.Context()))
	require.Contains(t, plain(get(t, h, "?page=memory")),
		"Error: The last save failed. Cause: "+syscall.ENOSPC.Error())
}

func TestBrokenLinkIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{Follower: true})
		refuse := func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
		go func() { _ = psync.Follow(t.Context(), s, psync.Options{Address: "primary.invalid:1", Dial: refuse}) }()
		synctest.Wait()
		page := plain(get(t, newHandler(t, s, Options{}), ""))
		require.Contains(t, page, "Error: The link to the primary is down. Cause: "+syscall.ECONNREFUSED.Error())
		require.Contains(t, page, "Error: The store has no data yet")
		require.Regexp(t, "Role replica .* Primary primary.invalid:1", page)
	})
}

func TestMemoryIsFullIfNoKeyCanBeEvicted(t *testing.T) {
	for name, o := range map[string]store.Options{
		"protected keys":   {MaxMemory: 1 << 20, Eviction: store.AllKeysLRU, NoEvict: []string{"a:*"}},
		"keys without TTL": {MaxMemory: 1 << 20, Eviction: store.VolatileLRU},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t, o)
			h := newHandler(t, s, Options{})
			value := strings.Repeat("v", 1000)
			var err error
			for i := 0; i < 2000 && err == nil; i++ {
				err = types.NewString[string](s, "a:"+strconv.Itoa(i)).Set(t.Context(), value)
			}
			require.ErrorIs(t, err, store.ErrNoMemory)
			require.Contains(t, plain(get(t, h, "")), "Error: Memory is full")

			s.SetMaxMemory(2<<20, o.Eviction)
			for i := range 2000 {
				require.NoError(t, types.NewString[string](s, "b:"+strconv.Itoa(i)).SetFor(t.Context(), value, time.Hour))
			}
			require.Contains(t, plain(get(t, h, "")), "Warning: Memory is near its limit")
		})
	}
}

func TestProblems(t *testing.T) {
	failure := errors.New("failure")
	following := func(lag time.Duration) psync.Status {
		return psync.Status{Address: "a", Phase: psync.Following, Lag: lag}
	}
	replica := func(r psync.Replica) psync.Status {
		return psync.Status{Offset: 1 << 30, Replicas: []psync.Replica{r}}
	}
	var fenced status
	fenced.persistence.Backup.Err = store.ErrBackupConflict
	fenced.persistence.Backup.Lag = time.Hour
	for _, c := range []struct {
		want   string
		status status
	}{
		{"", status{limit: 100, stats: store.Stats{Memory: 89}, link: following(11 * time.Second)}},
		{"", status{link: replica(psync.Replica{Online: true, Offset: 1<<30 - 100, Lag: time.Second})}},
		{"Memory is near its limit", status{limit: 100, stats: store.Stats{Memory: 90}}},
		{"Memory is near its limit", status{limit: 100, stats: store.Stats{Memory: 100}, policy: store.AllKeysLRU}},
		{"Memory is full", status{limit: 100, stats: store.Stats{Memory: 100}}},
		{"Writes are rejected because of a disk error", status{diskErr: failure}},
		{"Writes are rejected", fenced},
		{"The append log has failed", status{persistence: store.PersistenceStatus{LogErr: failure}}},
		{"The store lags behind its primary", status{link: following(time.Minute)}},
		{"The store has lost data that a replica has", status{link: psync.Status{Err: store.ErrBehind}}},
		{"Replicas are not in sync", status{link: replica(psync.Replica{})}},
		{"Replicas are lagging", status{link: replica(psync.Replica{Online: true})}},
		{"Replicas are lagging", status{link: replica(psync.Replica{Online: true, Offset: 1 << 30, Lag: time.Hour})}},
		{"A server is near its limit of clients", status{servers: []server.Summary{{Clients: 9, MaxClients: 10}}}},
		{"Memory is full; The store lags behind its primary",
			status{limit: 1, stats: store.Stats{Memory: 1}, link: following(time.Minute)}},
	} {
		var titles []string
		for _, p := range new(Handler).problems(&c.status) {
			titles = append(titles, p.Title)
		}
		require.Equal(t, c.want, strings.Join(titles, "; "))
	}
}

func TestListsOpenCaches(t *testing.T) {
	s := newStore(t, store.Options{})
	c := must(types.NewCache(s, types.CacheOptions[int, time.Time]{MaxEntries: 1000,
		Load: func(context.Context, int) (time.Time, bool, error) { return time.Time{}, true, nil }}))
	h := newHandler(t, s, Options{})
	for range 4 {
		_, _, _ = c.Get(t.Context(), 1)
	}
	require.Contains(t, plain(get(t, h, "")), "Cache[int, time.Time] 1 of 1,000 1 75%")
	require.NoError(t, c.Close())
	require.Contains(t, get(t, h, ""), "no open types.Cache")
}

func TestListsClients(t *testing.T) {
	s := newStore(t, store.Options{})
	h := newHandler(t, s, showAll)
	require.Contains(t, get(t, h, "?page=clients"), "No RESP server")
	send := connect(t, s)
	send("CLIENT", "SETNAME", "worker")
	id := must(strconv.Atoi(send("CLIENT", "ID")[1:]))
	send("SELECT", "3")
	require.Regexp(t, fmt.Sprintf(`Clients 1 Accepted 1 .* %d \S+ worker normal select 3 `, id),
		plain(get(t, h, "?page=clients")))
}
