package compat

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

// This file uses public types that are aliases of internal ones, whose behavior an API comparison does not see. It
// is written against the first released version, and .ci/promises also runs it there. It is never changed to fit a
// later version.

// clock is a user-defined store.Clock.
type clock struct{ at time.Time }

func (c clock) Now() time.Time                              { return c.at }
func (c clock) AfterFunc(time.Duration, func()) store.Timer { return timer{} }

type timer struct{}

func (timer) Stop() bool { return true }

// hook is a user-defined resp.Hook that replies instead of the server.
type hook struct{}

func (hook) Connect(remote net.Addr) bool { return remote != nil }

func (hook) Command(c resp.Call) resp.Verdict {
	said := fmt.Sprintf("ERR %s %s %q %d %t", c.Name, c.Args[1], c.Keys(), c.DB, c.Refusable("ERR") && c.ClientID > 0)
	if c.Remote == nil || c.ClientName+c.Refused != "" {
		said = "ERR of a client without a name"
	}
	return resp.Verdict{Delay: 0, Error: said, Cut: resp.CutNever}
}

// TestHook serves a client whose every command is answered by a hook.
func TestHook(t *testing.T) {
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	server := resp.NewServer(s, resp.Options{Hook: hook{}})
	defer func() { _ = server.Close() }()
	theirs, ours := net.Pipe()
	defer func() { _ = ours.Close() }()
	go server.ServeConn(theirs)
	_, err := fmt.Fprint(ours, "GET key\r\n")
	require.NoError(t, err)
	reply, err := bufio.NewReader(ours).ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "-ERR get key [\"key\"] 0 true\r\n", reply)

	cuts := []resp.Cut{resp.CutNever, redistest.CutBefore, redistest.CutAfter, redistest.CutWithin}
	require.Len(t, slices.Compact(append(cuts, resp.CutBefore)), 5)
	require.Equal(t, []redistest.Cut{resp.CutBefore, resp.CutAfter, resp.CutWithin}, cuts[1:])
}

// TestKept opens a store with the persistence options and reads every field of its status.
func TestKept(t *testing.T) {
	var policy store.Policy
	require.NoError(t, policy.UnmarshalText([]byte("volatile-lfu")))
	require.Equal(t, store.VolatileLFU, policy)
	var sync store.Sync
	require.NoError(t, sync.UnmarshalText([]byte("always")))
	require.Equal(t, store.SyncAlways, sync)
	phases := map[string]int64{}
	o := store.Options{Clock: clock{time.Unix(1e9, 0)}, Eviction: policy, Durability: store.Durability{
		Sync: sync, Save: []store.SaveRule{{After: time.Hour, Changes: 5}},
		Progress: func(p store.Progress) { phases[p.Phase] = max(p.Done, p.Total) },
	}}
	dir := t.TempDir()
	for starts := range int64(2) {
		s, err := store.Open(dir, o)
		require.NoError(t, err)
		events, err := s.Events(t.Context(), "*")
		require.NoError(t, err)
		_, err = types.NewCounter(s, "starts").Incr(t.Context())
		require.NoError(t, err)
		e, err := events.Next(t.Context())
		require.NoError(t, err)
		require.Equal(t, store.EventIncrBy, e.Name)
		require.Equal(t, "incrby $", fmt.Sprintf("%s %c", e.Name, e.Name.Class()))

		require.NoError(t, s.Save(t.Context()))
		k := s.KeptStatus()
		require.NotEmpty(t, k.History)
		require.True(t, k.LogOn)
		require.False(t, k.Saving || k.Rewriting)
		require.Equal(t, []int64{starts + 1, starts + 1, starts + 1, 1, 1, 0, 1}, []int64{k.Position, k.Written, k.Durable, k.Keys, k.Total, k.Changes, k.Save.Count})
		require.Positive(t, min(k.LastSave, k.LogSize, k.LogBase))
		require.Zero(t, k.Waiting)
		require.NoError(t, errors.Join(k.LogErr, k.Save.Err, k.Rewrite.Err))
		require.GreaterOrEqual(t, k.Save.Took+k.Begun, k.Rewrite.Took)

		found := s.Recovered()
		require.Equal(t, starts == 1, found.Snapshot != nil && found.Snapshot.Keys == 1)
		require.Zero(t, found.Log.Records)
		require.NoError(t, s.Close())
	}
	require.Equal(t, int64(1), phases["snapshot"])
}
