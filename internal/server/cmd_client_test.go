package server

import (
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/oracle"
)

// TestRedirectMatchesValkey checks how a standalone replica answers a client that has sent CLIENT CAPA redirect.
func TestRedirectMatchesValkey(t *testing.T) {
	_, primary := start(t, Options{})
	e := engine.New(engine.Options{})
	t.Cleanup(e.Close)
	s := New(e, nil, Options{})
	require.NoError(t, s.Start(new(net.Dialer).DialContext))
	own, valkey := connect(t, serve(t, s)), connect(t, oracle.StartOther(t, "valkey-9.1"))
	for _, line := range []string{
		"CLIENT CAPA unknown REDIRECT", "GET k", "REPLICAOF " + strings.Replace(primary, ":", " ", 1),
		"GET k", "SET k v", "PING", "MULTI", "SET k v", "EXEC", "READONLY", "SET k v", "READWRITE", "GET k", "READONLY",
	} {
		require.Equal(t, valkey.run(line), own.run(line), line)
	}
	require.Equal(t, "nil", own.run("GET k"))
}

func TestClientKillMaxAge(t *testing.T) {
	s, addr := start(t, Options{})
	old, admin := dial(t, addr), connect(t, addr)
	old.do("PING", "+PONG\r\n")
	until(t, func() bool { return s.eng.WallMillis()-s.clients()[0].created >= 1000 })
	require.Equal(t, ":0", admin.run("CLIENT KILL MAXAGE 3600"))
	require.Equal(t, ":1", admin.run("CLIENT KILL MAXAGE 1"))
	require.Empty(t, old.readUntilClosed())
}
