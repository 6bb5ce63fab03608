package resp

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// TestAFollowerIsServed checks that clients can read from a follower, and get READONLY for writes until it is
// promoted.
func TestAFollowerIsServed(t *testing.T) {
	primary, s := store.New(store.Options{}), store.New(store.Options{Follower: true})
	require.NoError(t, types.NewString[string](primary, "k").Set(t.Context(), "v"))
	ctx, cancel := context.WithCancel(t.Context())
	told := make(chan error, 1)
	go func() { told <- primary.Replicate(ctx, s.Follower(), replicate.Options{}) }()
	until(t, func() bool { return s.Position() == 1 })
	srv := NewServer(s, Options{})
	l, err := Listen(":0")
	require.NoError(t, err)
	served := make(chan error, 1)
	go func() { served <- srv.Serve(l) }()

	const readOnly = "-READONLY You can't write against a read only replica.\r\n"
	p := dial(t, l.Addr().String())
	p.do("GET k", "$1\r\nv\r\n")
	p.do("SET k w", readOnly)
	p.do("BLPOP l 0", readOnly)
	p.do("PING", "+PONG\r\n")
	p.do("MULTI", "+OK\r\n")
	p.do("GET k", "+QUEUED\r\n")
	p.do("EXEC", "*1\r\n$1\r\nv\r\n")
	require.Equal(t, "slave", p.info("role"))
	cancel()
	require.ErrorIs(t, <-told, context.Canceled)
	require.NoError(t, s.Promote(t.Context()))
	p.do("SET k w", "+OK\r\n")
	require.Equal(t, "master", p.info("role"))

	require.NoError(t, srv.Close())
	require.ErrorIs(t, <-served, ErrServerClosed)
	require.NoError(t, s.Close())
	require.NoError(t, primary.Close())
}

// TestPrimaryAndFollowerReportRoles checks the roles in HELLO, ROLE and INFO.
func TestPrimaryAndFollowerReportRoles(t *testing.T) {
	primary, follower := store.New(store.Options{}), store.New(store.Options{Follower: true})
	a, b := ask(t, primary), ask(t, follower)
	require.Equal(t, `["master" :0 []]`, a("ROLE"))
	require.NoError(t, types.NewString[string](primary, "k").Set(t.Context(), "v"))
	ctx, cancel := context.WithCancel(t.Context())
	told := make(chan error, 1)
	go func() { told <- primary.Replicate(ctx, follower.Follower(), replicate.Options{}) }()
	until(t, func() bool { return a("ROLE") == `["master" :1 [["" "0" "1"]]]` })

	require.Contains(t, a("HELLO", "3"), `"role" "master"`)
	require.Contains(t, a("INFO", "replication"), `\r\nconnected_slaves:1\r\nslave0:ip=,port=0,state=online,offset=1,lag=0\r\n`)
	require.Equal(t, `["slave" "" :0 "connected" :1]`, b("ROLE"))
	require.Contains(t, b("HELLO", "3"), `"role" "replica"`)
	require.Contains(t, b("INFO", "replication"), `\r\nrole:slave\r\n`)

	cancel()
	require.ErrorIs(t, <-told, context.Canceled)
	require.Contains(t, a("INFO", "replication"), `\r\nconnected_slaves:0\r\n`)
	require.NoError(t, follower.Promote(t.Context()))
	require.Contains(t, b("HELLO", "3"), `"role" "master"`)
}

// ask serves s until the test ends, and returns a function that sends a command and returns the formatted reply.
func ask(t *testing.T, s *store.Store) func(words ...string) string {
	srv := NewServer(s, Options{})
	l, err := Listen(":0")
	require.NoError(t, err)
	served := make(chan error, 1)
	go func() { served <- srv.Serve(l) }()
	c, err := oracle.Dial(l.Addr().String(), 2)
	require.NoError(t, err)
	t.Cleanup(func() {
		c.Close()
		require.NoError(t, srv.Close())
		require.ErrorIs(t, <-served, ErrServerClosed)
		require.NoError(t, s.Close())
	})
	return func(words ...string) string {
		v, err := c.Do(words...)
		require.NoError(t, err)
		return v.String()
	}
}
