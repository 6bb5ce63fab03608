package resp

import (
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/wire/bufconn"
	"github.com/residedb/reside/store"
)

var (
	otherHost = &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1}
	thisHost  = &net.TCPAddr{IP: net.IPv6loopback, Port: 1}
)

// open returns a server for s, and closes both when the test ends.
func open(t *testing.T, s *store.Store, o Options) *Server {
	srv := NewServer(s, o)
	t.Cleanup(func() {
		require.NoError(t, srv.Close())
		require.NoError(t, s.Close())
	})
	return srv
}

func openEmpty(t *testing.T, o Options) *Server { return open(t, store.New(store.Options{}), o) }

// connFrom returns an in-memory connection to srv from a client that seems to be at addr.
func connFrom(srv *Server, addr net.Addr) net.Conn {
	client, served := bufconn.New(bufconn.Options{Client: addr, Server: thisHost})
	srv.ServeConn(served)
	return client
}

// local connects to srv, which must have started, from this host.
func local(t *testing.T, srv *Server) *peer {
	t.Helper()
	require.NoError(t, srv.Err())
	return newPeer(t, connFrom(srv, thisHost))
}

// A closedListener has an address, but no socket.
type closedListener struct{ addr net.Addr }

func (l closedListener) Accept() (net.Conn, error) { return nil, net.ErrClosed }
func (l closedListener) Close() error              { return nil }
func (l closedListener) Addr() net.Addr            { return l.addr }

func writeFile(t *testing.T, name, text string) {
	require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
}

func TestServeRefusesExposedListener(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFile(t, "open.conf", "protected-mode no\n")
	writeFile(t, "bind.conf", "bind 127.0.0.1 192.0.2.1\n")
	writeFile(t, "port.conf", "port 0\n")
	cert, pool := certificate(t, serverAuth)
	withAuth := func(auth tls.ClientAuthType) *tls.Config {
		c := tlsConfig(cert)
		c.ClientAuth = auth
		c.ClientCAs = pool
		return c
	}
	publicCAs := withAuth(tls.RequireAndVerifyClientCert)
	publicCAs.ClientCAs = nil
	all := &net.TCPAddr{IP: net.IPv6unspecified, Port: 1}
	const refused, accepted = "set Options.Password", "closed network connection"

	for name, tt := range map[string]struct {
		options Options
		addr    net.Addr
		want    string
	}{
		"all interfaces":         {Options{}, all, refused},
		"one interface":          {Options{}, otherHost, refused},
		"another transport":      {Options{}, &net.UDPAddr{IP: otherHost.IP}, refused},
		"loopback":               {Options{}, thisHost, accepted},
		"UNIX socket":            {Options{}, &net.UnixAddr{Net: "unix", Name: "s"}, accepted},
		"password":               {Options{Password: "p"}, all, accepted},
		"default user off":       {Options{ACL: &ACL{Users: map[string]string{"default": "off"}}}, all, accepted},
		"default user open":      {Options{ACL: &ACL{Users: map[string]string{"default": "on nopass"}}}, all, refused},
		"unprotected":            {Options{Unprotected: true}, all, accepted},
		"protected-mode no":      {Options{ConfigFile: "open.conf"}, all, accepted},
		"required certificate":   {Options{TLS: withAuth(tls.RequireAndVerifyClientCert)}, all, accepted},
		"optional certificate":   {Options{TLS: withAuth(tls.VerifyClientCertIfGiven)}, all, refused},
		"unverified certificate": {Options{TLS: withAuth(tls.RequireAnyClientCert)}, all, refused},
		"public CAs":             {Options{TLS: publicCAs}, all, refused},
		"within bind":            {Options{Password: "p", ConfigFile: "bind.conf"}, otherHost, accepted},
		"beyond bind":            {Options{Password: "p", ConfigFile: "bind.conf"}, all, "bind.conf:1: bind: "},
		"port 0":                 {Options{ConfigFile: "port.conf"}, thisHost, "port.conf:1: port: "},
	} {
		require.ErrorContains(t, openEmpty(t, tt.options).Serve(closedListener{tt.addr}), tt.want, name)
	}
}

func TestOtherHostsMustAuthenticate(t *testing.T) {
	require.Contains(t, newPeer(t, connFrom(openEmpty(t, Options{}), otherHost)).readUntilClosed(), "-DENIED")
	newPeer(t, connFrom(openEmpty(t, Options{Unprotected: true}), otherHost)).do("PING", "+PONG\r\n")

	srv := openEmpty(t, Options{Password: "secret"})
	waiting := newPeer(t, connFrom(srv, otherHost))
	local(t, srv).do("AUTH secret\r\nCONFIG SET requirepass \"\"", "+OK\r\n+OK\r\n")
	const noAuth = "-NOAUTH Authentication required.\r\n"
	waiting.do("PING\r\nRESET\r\nPING\r\nAUTH default x", noAuth+"+RESET\r\n"+noAuth+"-WRONGPASS")
}

func TestConfigForClientMustVerifyCertificates(t *testing.T) {
	cert, pool := certificate(t, serverAuth)
	own, clientCAs := certificate(t, clientAuth)
	for auth, admitted := range map[tls.ClientAuthType]bool{tls.RequireAndVerifyClientCert: true, tls.NoClientCert: false} {
		current := tlsConfig(cert)
		current.ClientAuth = auth
		current.ClientCAs = clientCAs
		base := tlsConfig()
		base.ClientAuth = tls.RequireAndVerifyClientCert
		base.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return current, nil }

		config := tlsConfig(own)
		config.RootCAs = pool
		config.ServerName = "127.0.0.1"
		client := tls.Client(connFrom(openEmpty(t, Options{TLS: base}), otherHost), config)
		p := newPeer(t, client)
		require.Equal(t, admitted, client.Handshake() == nil)
		if admitted {
			p.do("PING", "+PONG\r\n")
		}
	}
}

func TestDefaultUserIsChecked(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, tt := range []struct{ password, name, rules, want string }{
		{"", "app", "on >a", `define the user default as "off"`},
		{"secret", "app", "on >a", ""},
		{"", "default", "on nopass +ping", ""},
		{"secret", "default", "on >secret +ping", ""},
		{"secret", "default", "on nopass +ping", "with nopass"},
		{"secret", "default", "on >old +ping", "would have no effect"},
		{"secret", "default", "off", "would have no effect"},
	} {
		writeFile(t, "users", "user other on >b\nuser "+tt.name+" "+tt.rules)
		for _, o := range []Options{
			{ACL: &ACL{Users: map[string]string{"other": "on >b", tt.name: tt.rules}}},
			{ACL: &ACL{File: "users"}},
			{ConfigFile: "users"},
		} {
			o.Password = tt.password
			err := openEmpty(t, o).Err()
			if tt.want == "" {
				require.NoError(t, err, tt)
				continue
			}
			require.ErrorContains(t, err, tt.want, tt)
			require.NotContains(t, err.Error(), "secret")
		}
	}
}

func TestACLLoadChecksDefaultUser(t *testing.T) {
	t.Chdir(t.TempDir())
	const admin = "user admin on >a +@all\n"
	for password, text := range map[string]string{"": admin, "secret": admin + "user default on nopass +@all\n"} {
		writeFile(t, "users", admin+"user default on >secret\n")
		srv := openEmpty(t, Options{Password: password, ACL: &ACL{File: "users"}})
		writeFile(t, "users", text)
		local(t, srv).do("AUTH admin a\r\nACL LOAD", "+OK\r\n-ERR")
		local(t, srv).do("PING", "-NOAUTH")
	}
}

// TestSavedPasswordYieldsToRotation checks that a restart with the same options uses the saved password, and that a
// restart with another Password either uses that or fails.
func TestSavedPasswordYieldsToRotation(t *testing.T) {
	const ok = "+OK\r\n"
	aclFile := Options{ACL: &ACL{File: "file"}}
	configFile := Options{ConfigFile: "file"}
	for _, tt := range []struct {
		options         Options
		commands, saved string
		rotates         bool
	}{
		{aclFile, "ACL SETUSER u\r\nACL SAVE", "first", false},
		{aclFile, "CONFIG SET requirepass changed\r\nACL SAVE", "changed", false},
		{configFile, "ACL SETUSER u\r\nCONFIG REWRITE", "first", true},
		{configFile, "ACL SETUSER default -keys\r\nCONFIG REWRITE", "first", false},
		{configFile, "ACL SETUSER default resetpass >changed\r\nCONFIG REWRITE", "changed", false},
		{configFile, "CONFIG SET requirepass changed\r\nCONFIG REWRITE", "changed", false},
	} {
		t.Chdir(t.TempDir())
		writeFile(t, "file", "")
		o := tt.options
		o.Password = "first"
		local(t, openEmpty(t, o)).do("AUTH first\r\n"+tt.commands, ok+ok+ok)
		_, save, _ := strings.Cut(tt.commands, "\r\n")
		for range 2 {
			local(t, openEmpty(t, o)).do("AUTH "+tt.saved+"\r\n"+save, ok+ok)
		}

		// A file from which the server could not start is not written.
		p := local(t, openEmpty(t, o))
		p.do("AUTH "+tt.saved+"\r\nACL SETUSER default nopass\r\n"+save, ok+ok+"-ERR")
		require.NoError(t, openEmpty(t, o).Err())

		o.Password = "second"
		if tt.rotates {
			local(t, openEmpty(t, o)).do("AUTH second\r\nAUTH first", ok+"-WRONGPASS")
		} else {
			require.ErrorContains(t, openEmpty(t, o).Err(), "Options.Password", tt.commands)
		}
	}
}

func TestRewriteConfirmsOpenDefaultUser(t *testing.T) {
	t.Chdir(t.TempDir())
	o := Options{ConfigFile: "redis.conf"}
	for range 2 {
		local(t, openEmpty(t, o)).do("ACL SETUSER u on >a\r\nCONFIG REWRITE", "+OK\r\n+OK\r\n")
	}
}

func TestConfigFileMustNotContradictOptions(t *testing.T) {
	t.Chdir(t.TempDir())
	cert, _ := certificate(t, serverAuth)
	writeFile(t, "users", "")
	o := Options{ConfigFile: "redis.conf", MaxClients: 5, OutputHard: 9, TLS: tlsConfig(cert), ACL: &ACL{File: "users"}}
	for line, want := range map[string]string{
		"maxclients 5": "",
		"maxclients 6": "maxclients contradicts Options.MaxClients",
		"timeout 6":    "",
		"client-output-buffer-limit pubsub 1 1 1": "",
		"client-output-buffer-limit normal 0 0 0": "OutputHard",
		"maxmemory 0":           "MaxMemory",
		"aclfile redis.conf":    "aclfile contradicts",
		"dir .":                 "dir contradicts",
		"dir data":              "",
		"appendonly no":         "appendonly contradicts",
		"tls-auth-clients yes":  "set ClientAuth",
		"aof-load-truncated no": "not supported",
	} {
		writeFile(t, "redis.conf", line)
		s, err := store.Open("data", store.Options{MaxMemory: 1 << 30, Durability: store.Durability{Sync: store.SyncAlways}})
		require.NoError(t, err)
		if err := open(t, s, o).Err(); want == "" {
			require.NoError(t, err, line)
		} else {
			require.ErrorContains(t, err, want, line)
		}
		require.NoError(t, s.Close())
	}
}

func TestRewrittenUserDoesNotOutliveItsOption(t *testing.T) {
	o := Options{
		ConfigFile: filepath.Join(t.TempDir(), "redis.conf"),
		ACL:        &ACL{Users: map[string]string{"default": "on nopass ~* &* +@all", "app": "on >secret ~* +@all"}},
	}
	writeFile(t, o.ConfigFile, "")
	p := local(t, open(t, store.New(store.Options{}), o))
	p.send("ACL SETUSER app -flushall\r\nCONFIG REWRITE\r\n")
	p.want("+OK\r\n+OK\r\n")
	require.NoError(t, open(t, store.New(store.Options{}), o).Err())

	o.ACL = &ACL{Users: map[string]string{"default": o.ACL.Users["default"]}}
	require.ErrorContains(t, open(t, store.New(store.Options{}), o).Err(), "user app is no longer in ACL.Users")
}
