package server

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
)

// startWithACL is like start, but also creates the users of o.ACL.
func startWithACL(t *testing.T, o Options) (s *Server, addr string) {
	t.Helper()
	e := engine.New(engine.Options{})
	t.Cleanup(e.Close)
	s = New(e, nil, o)
	require.NoError(t, s.Start(nil))
	return s, serve(t, s)
}

const wrongPass = "-WRONGPASS invalid username-password pair or user is disabled."

func TestUsersInOptions(t *testing.T) {
	_, addr := startWithACL(t, Options{Password: "admin", ACL: &ACL{AllChannels: true, Users: map[string]string{
		"app": `on ">two words" ~app:* +@all -@dangerous (+get ~shared)`,
	}}})
	c := connect(t, addr)
	require.Equal(t, "-NOAUTH Authentication required.", c.run("GET app:1"))
	require.Equal(t, "+OK", c.call("AUTH", "app", "two words").String())
	c.ok("SET app:1 v")
	require.Equal(t, "nil", c.run("GET shared"))
	require.Equal(t, ":0", c.run("PUBLISH any message"))
	require.Equal(t, "-NOPERM No permissions to access a key", c.run("SET shared v"))
	require.Equal(t, "-NOPERM User app has no permissions to run the 'flushall' command", c.run("FLUSHALL"))
	c.ok("AUTH admin")
	require.Equal(t, wrongPass, c.run("AUTH app admin"))
	require.Contains(t, c.call("INFO", "stats").Text, "acl_access_denied_auth:1\r\nacl_access_denied_cmd:1\r\nacl_access_denied_key:1\r\n")

	c.ok("CONFIG SET requirepass other")
	require.Equal(t, wrongPass, c.run("AUTH admin"))
	c.ok("AUTH other")
}

func TestInvalidACLIsReportedWithoutSecrets(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing.acl")
	for want, a := range map[string]ACL{
		`user "a": rule 2: Syntax error`:        {Users: map[string]string{"a": "on hunter2"}},
		`user "a": rule 1: The password you`:    {Users: map[string]string{"a": "<hunter2"}},
		`user "a": unbalanced quotes`:           {Users: map[string]string{"a": `">hunter2`}},
		`user "b": rule "+nope": Unknown`:       {Users: map[string]string{"a": "x", "b": ">hunter2 on +nope"}},
		`user "a": rule 2: Unknown`:             {Users: map[string]string{"a": ">my -hunter2"}},
		`user "a": empty password`:              {Users: map[string]string{"a": "on > +@all"}},
		"comments on their own line":            {Users: map[string]string{"a": "on # hunter2"}},
		"both in an ACL file and directly":      {Users: map[string]string{"a": "on"}, File: missing},
		"missing.acl":                           {File: missing},
		`cannot rename "nope": no such command`: {RenamedCommands: map[string]string{"nope": "hunter2"}},
		"the new name already exists":           {RenamedCommands: map[string]string{"get": "hunter2", "set": "HUNTER2"}},
	} {
		err := CheckACL(&a)
		require.ErrorContains(t, err, want)
		require.NotContains(t, strings.ToLower(fmt.Sprintf("%v %v %+v %#v %v", err, a, &a, a, a.LogValue())), "hunter2")
	}
}

func TestACLFileIsSavedAndLoaded(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	write := func(text string) { require.NoError(t, os.WriteFile(path, []byte(text), 0o600)) }
	write("\uFEFF# comment\r\n\r\n  user a\ton >one +@all ~*\r\nuser b on nopass +ping")
	o := Options{ACL: &ACL{File: path}}
	_, addr := startWithACL(t, o)
	admin := connect(t, addr)
	admin.ok("ACL SETUSER c on >two %R~r* &news (+set ~w*)", "ACL SAVE")
	users := admin.run("ACL LIST")
	_, restarted := startWithACL(t, o)
	require.Equal(t, users, connect(t, restarted).run("ACL LIST"))

	write("user a on +nope\nuser b\nuser b\nsecret\n")
	text := admin.run("ACL LOAD")
	for _, want := range []string{`users.acl:1: rule "+nope"`, `users.acl:3: Duplicate user "b"`, "users.acl:4: should start with user"} {
		require.Contains(t, text, want)
	}
	require.Equal(t, users, admin.run("ACL LIST"))
}

// TestACLLoadKeepsUnaffectedClients checks a deviation: Redis 7.2 disconnects the clients of all users but the
// default one, whereas Reside, like Redis 7.4, disconnects only those of deleted users.
func TestACLLoadKeepsUnaffectedClients(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	require.NoError(t, os.WriteFile(path, []byte("user a on nopass +ping\nuser b on nopass +ping\n"), 0o600))
	_, addr := startWithACL(t, Options{ACL: &ACL{File: path}})
	a, b := connect(t, addr), dial(t, addr)
	a.ok("AUTH a x")
	b.do("AUTH b x", "+OK\r\n")
	require.NoError(t, os.WriteFile(path, []byte("user a on nopass +echo\n"), 0o600))
	connect(t, addr).ok("ACL LOAD")
	require.Equal(t, `"x"`, a.run("ECHO x"))
	require.Contains(t, a.run("PING"), "NOPERM")
	require.Empty(t, b.readUntilClosed())
}

// TestACLFileWithoutDefaultUserKeepsPassword checks a deviation: Redis then ignores requirepass, and so gives
// everyone full access.
func TestACLFileWithoutDefaultUserKeepsPassword(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	require.NoError(t, os.WriteFile(path, []byte("user a on nopass +ping\n"), 0o600))
	_, addr := startWithACL(t, Options{Password: "secret", ACL: &ACL{File: path}})
	require.Contains(t, connect(t, addr).run("PING"), "NOAUTH")
	connect(t, addr).ok("AUTH secret", "ACL LOAD")
	require.Contains(t, connect(t, addr).run("PING"), "NOAUTH")
}

func TestDeletedUserIsDisconnected(t *testing.T) {
	s, addr := start(t, Options{})
	admin, blocked, self := connect(t, addr), dial(t, addr), dial(t, addr)
	admin.ok("ACL SETUSER u on nopass +@all ~*")
	blocked.do("AUTH u x\r\nBLPOP l 0", "+OK\r\n")
	until(t, func() bool { n, err := admin.Blocked(); return err == nil && n == 1 })
	self.send("AUTH u x\r\nACL DELUSER u\r\nSET k v\r\n")
	require.Equal(t, "+OK\r\n:1\r\n", self.readUntilClosed())
	require.Empty(t, blocked.readUntilClosed())
	require.Equal(t, ":1", admin.run("RPUSH l a"))
	require.Equal(t, ":1", admin.run("DBSIZE"))
	until(t, func() bool { return s.connected() == 1 })
}

func TestPausedCommandIsCheckedAgain(t *testing.T) {
	_, addr := start(t, Options{})
	admin, paused := connect(t, addr), dial(t, addr)
	admin.ok("ACL SETUSER u on nopass +@all ~*", "CLIENT PAUSE 600000 WRITE")
	paused.do("AUTH u x\r\nSET k v", "+OK\r\n")
	until(t, func() bool { n, err := admin.Blocked(); return err == nil && n == 1 })
	admin.ok("ACL SETUSER u resetkeys", "CLIENT UNPAUSE")
	paused.want("-NOPERM No permissions to access a key\r\n")
}

// TestNoSubscriptionSurvivesRevocation revokes a channel while clients subscribe to it.
func TestNoSubscriptionSurvivesRevocation(t *testing.T) {
	_, addr := start(t, Options{})
	admin := connect(t, addr)
	for range 50 {
		admin.ok("ACL SETUSER u on nopass +@all &news")
		var wg sync.WaitGroup
		for range 3 {
			c := connect(t, addr)
			c.ok("AUTH u x")
			wg.Go(func() { _, _ = c.Do("SUBSCRIBE", "news") })
		}
		admin.ok("ACL SETUSER u resetchannels")
		wg.Wait()
		until(t, func() bool { return admin.run("PUBSUB NUMSUB news") == `["news" :0]` })
	}
}

func TestRenamedCommands(t *testing.T) {
	long := strings.Repeat("b840fc02d5", 5)
	_, addr := startWithACL(t, Options{ACL: &ACL{RenamedCommands: map[string]string{"FLUSHALL": "", "Config": long, "get": "set", "set": "put"}}})
	c := connect(t, addr)
	c.ok("PUT k v", strings.ToUpper(long)+" SET timeout 0")
	require.Equal(t, `"v"`, c.run("SET k"))
	for _, line := range []string{"GET k", "FLUSHALL", "CONFIG GET timeout"} {
		assert.Contains(t, c.run(line), "-ERR unknown command", line)
	}
	require.Contains(t, c.call("EVAL", "return redis.call('flushall')", "0").Text, "Unknown Redis command")
	require.Equal(t, "v", c.call("EVAL", "return redis.call('set', 'k')", "0").Text)
	require.NotContains(t, c.run("COMMAND LIST"), `"flushall"`)
	require.Equal(t, "[nil]", c.run("COMMAND INFO flushall"))
	c.ok("ACL SETUSER u on nopass ~* +get", "AUTH u x") // rules use the original names
	require.Equal(t, `"v"`, c.run("SET k"))
	require.Contains(t, c.run("PUT k v"), "the 'set' command")
}

// remoteConn is a connection that seems to come from another machine.
type remoteConn struct{ net.Conn }

func (remoteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1} }

func TestProtectedMode(t *testing.T) {
	s, addr := start(t, Options{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = l.Close() }()
	remote := func() *peer {
		p := dial(t, l.Addr().String())
		nc, err := l.Accept()
		require.NoError(t, err)
		s.ServeConn(remoteConn{nc})
		return p
	}
	require.Contains(t, remote().readUntilClosed(), "-DENIED Redis is running in protected mode")
	local := connect(t, addr)
	local.ok("CONFIG SET requirepass secret")
	remote().do("AUTH secret", "+OK\r\n")
	local.ok("ACL SETUSER default nopass")
	require.Contains(t, remote().readUntilClosed(), "-DENIED")
	local.ok("CONFIG SET protected-mode no")
	remote().do("PING", "+PONG\r\n")
}
