package debug

import (
	"context"
	"errors"
	"iter"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestMountsAtAnyPath(t *testing.T) {
	s := newStore(t, store.Options{})
	set(t, s, "a", "1")
	h := newHandler(t, s, showAll)
	mux := http.NewServeMux()
	mux.Handle("/exact", h)
	mux.Handle("/tree/", h)
	mux.Handle("/stripped/", http.StripPrefix("/stripped/", h))
	for _, path := range []string{"exact", "tree/", "tree/more", "stripped/"} {
		for _, query := range []string{"", "?page=memory", "?page=keys", linkTo("a")} {
			links := regexp.MustCompile(`<a [^>]*href="(.)`).FindAllStringSubmatch(get(t, mux, path+query), -1)
			require.NotEmpty(t, links)
			for _, link := range links {
				require.Equal(t, "?", link[1], "a link must change only the query")
			}
		}
	}
}

func TestAcceptsOnlyGetAndHead(t *testing.T) {
	h := newHandler(t, newStore(t, store.Options{}), Options{})
	for _, method := range []string{http.MethodPost, http.MethodPut, http.MethodDelete, http.MethodOptions} {
		require.Equal(t, http.StatusMethodNotAllowed, request(h, method, "/").Code)
	}
	w := request(h, http.MethodHead, "/")
	require.Equal(t, http.StatusOK, w.Code)
	require.Empty(t, w.Body.String())
	require.Contains(t, w.Header().Get("Content-Security-Policy"), "default-src 'none'")
}

func TestPassword(t *testing.T) {
	h := newHandler(t, newStore(t, store.Options{}), Options{Password: "sesame"})
	require.Contains(t, request(h, http.MethodGet, "/").Header().Get("WWW-Authenticate"), "Basic")
	for password, want := range map[string]int{"sesame": 200, "": 401, "sesam": 401, "sesame!": 401} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
		r.SetBasicAuth("anyone", password)
		h.ServeHTTP(w, r)
		require.Equal(t, want, w.Code, password)
	}
}

func TestOnlyLocalRequestsWithoutPassword(t *testing.T) {
	s := newStore(t, store.Options{})
	protected := newHandler(t, s, showAll)
	unprotected := newHandler(t, s, Options{Unprotected: true})
	for name, tt := range map[string]struct {
		change func(*http.Request)
		want   int
	}{
		"localhost":     {func(*http.Request) {}, 200},
		"IPv6":          {func(r *http.Request) { r.Host = "[::1]" }, 200},
		"other peer":    {func(r *http.Request) { r.RemoteAddr = "192.0.2.1:1" }, 403},
		"unknown peer":  {func(r *http.Request) { r.RemoteAddr = "" }, 403},
		"DNS rebinding": {func(r *http.Request) { r.Host = "localhost.example.com:80" }, 403},
		"proxy":         {func(r *http.Request) { r.Header.Set("X-Forwarded-For", "192.0.2.1") }, 403},
		"HTTP/1.0":      {func(r *http.Request) { r.ProtoMinor = 0 }, 403},
		"UNIX socket": {func(r *http.Request) {
			*r = *r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, new(net.UnixAddr)))
			r.RemoteAddr = "@"
		}, 200},
	} {
		for h, want := range map[*Handler]int{protected: tt.want, unprotected: 200} {
			r := httptest.NewRequest(http.MethodGet, "http://localhost:80/", nil)
			r.RemoteAddr = "[::1]:1"
			tt.change(r)
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			require.Equal(t, want, w.Code, name)
		}
	}
}

func TestIncompleteOptionsPanic(t *testing.T) {
	s := newStore(t, store.Options{})
	for _, o := range []Options{
		{ShowValues: true},
		{ManageQueues: true},
		{ManageTables: true, ShowKeys: true, ShowValues: true},
		{ManageTables: true, ShowKeys: true, Password: "sesame"},
	} {
		require.Panics(t, func() { newHandler(t, s, o) }, "%+v", o)
	}
	newHandler(t, s, Options{ManageQueues: true, Unprotected: true})
	require.Error(t, (&Options{SlowThreshold: time.Second}).check(true))
}

func TestInvalidQueries(t *testing.T) {
	s := newStore(t, store.Options{})
	must(types.NewList[string](s, "list").PushBack(t.Context(), "1"))
	must(types.NewZSet[string](s, "zset").Add(t.Context(), "1", 1))
	h := newHandler(t, s, showAll)
	const largest = "18446744073709551615"
	for query, want := range map[string]int{
		"?page=none": 404, "?page=key&id=1": 404, "?page=key&id=xyz": 400, "?page=keys&type=tree": 400,
		"?page=keys&db=16": 400, "?page=keys&db=-1": 400, "?page=keys&db=" + largest: 400,
		"?page=keys&cursor=x": 400, "?page=keys&cursor=" + largest: 200, "?page=keys&q=%5B%5C": 200,
		"?page=keys&q=" + strings.Repeat("*", maxShownKey+1): 400,
		linkTo("list") + "&from=" + largest:                  200,
		linkTo("zset") + "&from=" + largest:                  200,
	} {
		require.Equal(t, want, request(h, http.MethodGet, "/"+query).Code, query)
	}
}

func TestCollectionEnds(t *testing.T) {
	for _, closed := range []string{"debug page", "store"} {
		synctest.Test(t, func(t *testing.T) { // fails if the goroutine remains
			s := store.New(store.Options{})
			require.False(t, bridge.Engine(s).Observed())
			h := NewHandler(s, Options{})
			require.True(t, bridge.Engine(s).Observed())
			if closed == "store" {
				require.NoError(t, s.Close())
			} else {
				require.NoError(t, errors.Join(h.Close(), h.Close()))
			}
			synctest.Wait()
			require.False(t, bridge.Engine(s).Observed())
			w := request(h, http.MethodGet, "/")
			require.Equal(t, http.StatusServiceUnavailable, w.Code)
			require.Contains(t, w.Body.String(), "The "+closed+" is closed")
		})
	}
}

// idleRemote is the client of a remote store that only has statistics.
type idleRemote struct{ command.Remote }

func (idleRemote) Stats() command.RemoteStats      { return command.RemoteStats{Calls: 1234} }
func (idleRemote) NearStats() (hits, misses int64) { return 0, 0 }
func (idleRemote) Shards(context.Context) iter.Seq2[command.Remote, error] {
	return func(func(command.Remote, error) bool) {}
}
func (idleRemote) Close() {}

func TestCachesAreListedByName(t *testing.T) {
	remote := store.New(bridge.WithRemote(store.Options{}, command.Target{Engine: engine.New(engine.Options{}), Remote: idleRemote{}}))
	for _, s := range []*store.Store{store.New(store.Options{}), remote} {
		c, err := types.NewCache(s, types.CacheOptions[int, time.Time]{Name: "users<b>"})
		require.NoError(t, err)
		require.Contains(t, get(t, newHandler(t, s, Options{}), ""), "users&lt;b&gt;</strong> Cache[int, time.Time]")
		require.NoError(t, c.Close())
		require.NoError(t, s.Close())
	}
}

func TestRemoteStore(t *testing.T) {
	s := store.New(bridge.WithRemote(store.Options{}, command.Target{Engine: engine.New(engine.Options{}), Remote: idleRemote{}}))
	h := newHandler(t, s, showAll)
	require.Regexp(t, "This is a remote store .* Calls 1,234", plain(get(t, h, "?page=keys")))
	require.NoError(t, s.Close())
	require.Contains(t, request(h, http.MethodGet, "/").Body.String(), "The store is closed")
}

// failingSnapshots is a snapshot backend whose Create returns err.
type failingSnapshots struct {
	persist.MemorySnapshots
	err error
}

func (f *failingSnapshots) Create(context.Context, persist.Snapshot) (persist.SnapshotWriter, error) {
	return nil, f.err
}

// TestOptionsHideKeysAndValues puts a key and a value in every place that the page reads.
func TestOptionsHideKeysAndValues(t *testing.T) {
	const key, value = "secretkey:1", "secretvalue"
	for _, o := range []Options{{}, {ShowKeys: true}, showAll} {
		snapshots := &failingSnapshots{err: errors.New("cannot store " + key + "=" + value)}
		s := openStore(t, store.Durability{Snapshots: snapshots, NoLog: true, IgnoreSaveErrors: true})
		o.SlowThreshold = time.Nanosecond
		h := newHandler(t, s, o)
		send := connect(t, s)
		send("CONFIG", "SET", "slowlog-log-slower-than", "0")
		send("CLIENT", "SETNAME", key)
		send("HSET", key, value, value)
		must(s.Exists(t.Context(), key))
		require.Error(t, s.Save(t.Context()))
		for query, hasValue := range map[string]bool{
			"?page=overview": true, "?page=memory": false, "?page=slow": true, "?page=clients": false,
			"?page=keys": false, "?page=keys&q=" + url.QueryEscape(key): false, linkTo(key): true,
		} {
			page := request(h, http.MethodGet, "/"+query).Body.String()
			switch {
			case !o.ShowKeys:
				require.NotContains(t, page, "secret", query)
			case !o.ShowValues:
				require.NotContains(t, page, value, query)
				require.Equal(t, query != "?page=overview", strings.Contains(page, key), query)
			case hasValue:
				require.Contains(t, page, value, query)
			}
		}
	}
}
