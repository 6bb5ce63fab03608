package compat

import (
	"errors"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/resp"
)

// This file continues aliases_test.go with the aliases and members that f41e63a added. It is never changed to fit
// a later version. The aliases of store/miniredis are compared with miniredis itself, in internal/test/interop/dropin.

// scriptHook is a resp.ScriptHook that records the calls of scripts.
type scriptHook struct{ calls chan scriptCall }

type scriptCall struct {
	name, key      string
	line, elements int
}

func (scriptHook) Connect(net.Addr) bool { return true }

func (h scriptHook) Command(c resp.Call) resp.Verdict {
	if c.Name == "llen" {
		h.calls <- scriptCall{name: c.Name, elements: c.Elements(c.Args[1])}
	}
	return resp.Verdict{}
}

func (h scriptHook) Called(c resp.Call, keys [][]byte, line int) {
	h.calls <- scriptCall{name: c.Name, key: string(keys[0]), line: line}
}

func TestScriptHook(t *testing.T) {
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	calls := make(chan scriptCall, 2)
	var hook resp.ScriptHook = scriptHook{calls}
	server := resp.NewServer(s, resp.Options{Hook: hook})
	defer func() { _ = server.Close() }()
	theirs, ours := net.Pipe()
	defer func() { _ = ours.Close() }()
	server.ServeConn(theirs)
	for _, line := range []string{`EVAL "return redis.call('rpush', KEYS[1], 1, 2)" 1 list`, "LLEN list"} {
		_, err := ours.Write([]byte(line + "\r\n"))
		require.NoError(t, err)
		reply := make([]byte, 16)
		n, err := ours.Read(reply)
		require.NoError(t, err)
		require.Equal(t, ":2\r\n", string(reply[:n]))
	}
	require.Equal(t, scriptCall{name: "rpush", key: "list", line: 1}, <-calls)
	require.Equal(t, scriptCall{name: "llen", elements: 2}, <-calls)
}

func TestClusterOptions(t *testing.T) {
	o := resp.Options{Cluster: &resp.Cluster{Self: "b", PartialCoverage: true, Nodes: []resp.ClusterNode{
		{ID: "a", Addr: "127.0.0.1:1", Slots: []resp.SlotRange{{First: 0, Last: redistest.Slot("key")}}},
		{ID: "b", Addr: "127.0.0.1:2", ReplicaOf: "a"},
	}}}
	require.NoError(t, o.Check())
	require.True(t, o.Follows())
}

func TestCommandError(t *testing.T) {
	cause := errors.New("cause")
	var err error = &psync.CommandError{Name: "set", Key: "key", Offset: int64(7), Err: cause}
	require.ErrorIs(t, err, cause)
	require.ErrorContains(t, err, "cause")
}
