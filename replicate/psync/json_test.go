package psync_test

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/repl/propagate"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

func TestReplicasDropLeadingSpaceAsRedisDoes(t *testing.T) {
	middle := serve(t, newFollower(t), resp.Options{})
	here, primary := net.Pipe()
	go func() { _, _ = io.Copy(io.Discard, primary) }()
	dial := func(context.Context, string, string) (net.Conn, error) { return here, nil }
	background(func() error {
		return psync.Follow(t.Context(), middle.store, psync.Options{Address: "primary", Dial: dial})
	})
	_, err := io.WriteString(primary, handshakeReplies+fullSyncReply("REDIS0009", "")+commands("JSON.SET k $ {}"))
	require.NoError(t, err)
	middle.Await("master_link_status", "up")
	last := replicaOf(t, middle.Node)

	_, err = primary.Write(propagate.AppendCommand(nil, "JSON.SET", "k", `$[" a"]`, "1"))
	require.NoError(t, err)
	for _, n := range []*node{middle, last} {
		n.Until("the member exists", func() bool { return n.Ask("JSON.OBJLEN k") == ":1" })
		require.Equal(t, `{"a":1}`, n.Must("JSON.GET k"))
	}
	require.Equal(t, "1 full, 0 partial", syncs(middle.Node))
}

func TestPrimaryWritesNoPathWithLeadingSpace(t *testing.T) {
	t.Parallel()
	p := inMemory(t)
	middle := replicaOf(t, p.Node)
	last := replicaOf(t, middle.Node)
	p.Must("JSON.SET k $", `{"x":{"a":1," a":2," b":[1,"s"]},"y":0}`)
	for _, line := range []string{
		"NUMINCRBY k $..* 1", "ARRAPPEND k $.x.* 1", `STRAPPEND k $..* "t"`, "ARRPOP k $.x.*", `DEL k $.x["\u0020a"]`, "DEL k $.x.*",
		`MERGE k $ {"\u0020":1,"y":null}`,
	} {
		p.Must("JSON." + line)
		requireSame(t, p.Node, middle.Node, last.Node)
	}
}

func TestRedisReplicaIsDroppedForDeepDocument(t *testing.T) {
	t.Parallel()
	p := inMemory(t)
	p.Must("CONFIG SET repl-replica-modules yes")
	other := redis(t)
	other.Follow(p.Addr)
	other.CatchUp(p.Node)
	p.Must("JSON.SET k $", strings.Repeat("[", 127)+strings.Repeat("]", 127))
	other.CatchUp(p.Node)

	p.Must("JSON.ARRAPPEND k", "$"+strings.Repeat("[0]", 126), "[]")
	p.Until("the replica has asked again", func() bool { return syncs(p.Node) != "1 full, 0 partial" })
	require.Zero(t, p.Number("sync_partial_ok"))
}

func TestReasonOfFailedCommandIsLogged(t *testing.T) {
	t.Parallel()
	for line, reason := range map[string]string{
		"JSON.SET k $.secret [0.1] FPHA FP16":        "the option FPHA converts numbers",
		"JSON.DEL k $[?length(@.secret)>1]":          "a filter without functions",
		"JSON.SET k $ secret FORMAT BSON":            "syntax error",
		"JSON.TOGGLE k secret":                       "invalid JSON path",
		"JSON.SET missing $.secret 1":                "JSON document does not exist",
		"XREADGROUP GROUP secret c STREAMS secret >": "consumer group does not exist",
	} {
		var log oracle.LogBuffer
		n := serve(t, store.New(store.Options{Follower: true, Logger: log.Logger()}), resp.Options{})
		require.Error(t, followRecording(t, n.store, fullSyncReply("REDIS0009", "")+commands("JSON.SET k $ {}", line), nil))
		n.Until("the failure is logged", func() bool { return log.Count("cannot apply command") > 0 })
		require.Contains(t, log.String(), reason)
		require.NotContains(t, log.String(), "secret")
	}
}
