package resp

import (
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/neterr"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
)

// pair returns the encoded CONFIG GET reply for one setting.
func pair(name, value string) string {
	return fmt.Sprintf("*2\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n", len(name), name, len(value), value)
}

func TestZeroOptionsAreRedisDefaults(t *testing.T) {
	_, addr := start(t, Options{})
	p := dial(t, addr)
	p.do("PING", "+PONG\r\n")
	for name, value := range map[string]string{
		"requirepass": "", "maxclients": "10000", "timeout": "0", "client-query-buffer-limit": "1073741824", "proto-max-bulk-len": "536870912",
		"client-output-buffer-limit": "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60", "enable-debug-command": "no",
	} {
		p.do("CONFIG GET "+name, pair(name, value))
	}
	p.send("DEBUG SLEEP 0\r\n")
	line, err := p.r.ReadString('\n')
	require.NoError(t, err)
	require.Contains(t, line, "-ERR DEBUG command not allowed.")
}

func TestOptionsShowInConfig(t *testing.T) {
	_, addr := start(t, Options{MaxClients: 7, Timeout: 1500 * time.Millisecond, MaxQuery: 2 << 20, MaxBulk: 1 << 20,
		OutputHard: 300, OutputSoft: 200, OutputTime: 5 * time.Second, Debug: true})
	p := dial(t, addr)
	for name, value := range map[string]string{
		"maxclients": "7", "timeout": "2", "client-query-buffer-limit": "2097152", "proto-max-bulk-len": "1048576", "enable-debug-command": "yes",
	} {
		p.do("CONFIG GET "+name, pair(name, value))
	}
	p.do("DEBUG SLEEP 0", "+OK\r\n")
	p.do("CONFIG GET client-output-buffer-limit", pair("client-output-buffer-limit", "normal 300 200 5 slave 268435456 67108864 60 pubsub 33554432 8388608 60"))
}

// TestDirectoryShowsInConfig checks that CONFIG GET dir is absolute even if the store was opened with a relative
// path.
func TestDirectoryShowsInConfig(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	s, err := store.Open("kept", store.Options{})
	require.NoError(t, err)
	_, addr := serve(t, s, Options{})
	dial(t, addr).do("CONFIG GET dir", pair("dir", filepath.Join(dir, "kept")))
}

func TestPassword(t *testing.T) {
	_, addr := start(t, Options{Password: "secret"})
	p := dial(t, addr)
	p.do("GET k", "-NOAUTH Authentication required.\r\n")
	p.do("AUTH wrong", "-WRONGPASS invalid username-password pair or user is disabled.\r\n")
	p.do("AUTH secret", "+OK\r\n")
	p.do("GET k", "$-1\r\n")
}

func TestMaxClients(t *testing.T) {
	_, addr := start(t, Options{MaxClients: 2})
	a, b := dial(t, addr), dial(t, addr)
	a.do("PING", "+PONG\r\n")
	b.do("PING", "+PONG\r\n")
	require.Equal(t, "-ERR max number of clients reached\r\n", dial(t, addr).readUntilClosed())
	a.do("QUIT", "+OK\r\n")
	require.Empty(t, a.readUntilClosed())
	until(t, func() bool { return b.info("connected_clients") == "1" })
	dial(t, addr).do("PING", "+PONG\r\n")
	b.do("CONFIG SET maxclients 2", "+OK\r\n")
}

func TestTimeoutEndsIdleClients(t *testing.T) {
	t.Parallel()
	_, addr := start(t, Options{Timeout: testenv.RealTimeout})
	blocked, half, idle := dial(t, addr), dial(t, addr), dial(t, addr)
	blocked.send("BLPOP k 0\r\n")
	half.send("*1\r\n$4\r\nPI")
	idle.do("PING", "+PONG\r\n")
	require.Empty(t, idle.readUntilClosed())
	require.Empty(t, half.readUntilClosed(), "a client with an incomplete command must time out")
	dial(t, addr).do("RPUSH k v", ":1\r\n")
	blocked.want("*2\r\n$1\r\nk\r\n$1\r\nv\r\n")
}

func TestMaxQuery(t *testing.T) {
	_, addr := start(t, Options{MaxQuery: 10000})
	p := dial(t, addr)
	p.do("SET k "+strings.Repeat("x", 9000), "+OK\r\n")
	p.send("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$20000\r\n" + strings.Repeat("x", 20000) + "\r\n")
	require.Empty(t, p.readUntilClosed())
	p = dial(t, addr)
	p.do("STRLEN k", ":9000\r\n")
	p.do("MULTI", "+OK\r\n")
	p.do("SET k "+strings.Repeat("y", 6000), "+QUEUED\r\n")
	p.send("SET k " + strings.Repeat("y", 6000) + "\r\n")
	require.Empty(t, p.readUntilClosed(), "queued commands must count toward MaxQuery")
}

func TestMaxBulk(t *testing.T) {
	_, addr := start(t, Options{MaxBulk: 100})
	p := dial(t, addr)
	p.send("*2\r\n$4\r\nECHO\r\n$100\r\n" + strings.Repeat("x", 100) + "\r\n")
	p.want("$100\r\n" + strings.Repeat("x", 100) + "\r\n")
	p.send("*2\r\n$4\r\nECHO\r\n$101\r\n")
	require.Equal(t, "-ERR Protocol error: invalid bulk length\r\n", p.readUntilClosed())
}

func TestOutputHard(t *testing.T) {
	_, addr := start(t, Options{OutputHard: 1000})
	p := dial(t, addr)
	p.do("ECHO "+strings.Repeat("x", 900), "$900\r\n"+strings.Repeat("x", 900)+"\r\n")
	p.send("ECHO " + strings.Repeat("x", 1000) + "\r\n")
	require.Empty(t, p.readUntilClosed())
	dial(t, addr).do("PING", "+PONG\r\n")
}

// requestLargeReplies requests a 50 kB value the given number of times and reads none of the replies.
func requestLargeReplies(p *peer, times int) {
	p.do("SET big "+strings.Repeat("x", 50000), "+OK\r\n")
	p.send(strings.Repeat("GET big\r\n", times))
}

func TestOutputSoft(t *testing.T) {
	t.Parallel()
	_, addr := start(t, Options{OutputSoft: 1000, OutputTime: testenv.RealTimeout})
	p := dial(t, addr)
	requestLargeReplies(p, 1000)
	other := dial(t, addr)
	until(t, func() bool { return other.info("connected_clients") == "1" })
	quick := dial(t, addr)
	for range 20 {
		quick.do("GET big", "$50000\r\n"+strings.Repeat("x", 50000)+"\r\n")
	}
}

func TestBadOptions(t *testing.T) {
	for want, o := range map[string]Options{
		"resp: Options.MaxClients is negative: -1":                   {MaxClients: -1},
		"resp: Options.Timeout is negative: -5":                      {Timeout: -5},
		"resp: Options.MaxQuery is negative: -1":                     {MaxQuery: -1},
		"resp: Options.MaxBulk is negative: -1":                      {MaxBulk: -1},
		"resp: Options.OutputHard is negative: -1":                   {OutputHard: -1},
		"resp: Options.OutputSoft is negative: -1":                   {OutputSoft: -1},
		"resp: Options.OutputTime is negative: -1":                   {OutputTime: -1},
		"resp: Options.OutputTime requires Options.OutputSoft":       {OutputTime: 1},
		"resp: Options.PrimaryUser requires Options.PrimaryPassword": {PrimaryUser: "u"},
		"resp: Options.TLS has no certificate":                       {TLS: &tls.Config{MinVersion: tls.VersionTLS13}},
	} {
		s := store.New(store.Options{})
		require.EqualError(t, NewServer(s, o).ListenAndServe(":0"), want)
		require.NoError(t, s.Close())
	}
}

func TestBadAddresses(t *testing.T) {
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	srv := NewServer(s, Options{})
	require.EqualError(t, srv.ListenAndServe("6379"), "address 6379: missing port in address")
	require.ErrorContains(t, srv.ListenAndServe(":nonsense"), "unknown port")
	l, err := Listen(":0")
	require.NoError(t, err)
	defer func() { _ = l.Close() }()
	err = srv.ListenAndServe(l.Addr().String())
	require.True(t, neterr.Is(err, syscall.EADDRINUSE), err)
}

func TestBadOptionsRejectConnections(t *testing.T) {
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	srv := NewServer(s, Options{MaxClients: -1})
	l, err := Listen(":0")
	require.NoError(t, err)
	require.Error(t, srv.Serve(l))
	_, err = net.Dial("tcp", l.Addr().String())
	require.Error(t, err, "Serve must close the listener when it fails")
	a, b := net.Pipe()
	srv.ServeConn(b)
	_, err = a.Read(make([]byte, 1))
	require.Equal(t, io.EOF, err)
}

// TestLoopbackByDefault checks that an empty host and "localhost" both listen on the IPv4 and IPv6 loopback
// addresses, and on no others.
func TestLoopbackByDefault(t *testing.T) {
	for _, host := range []string{"", "localhost"} {
		s := store.New(store.Options{})
		srv := NewServer(s, Options{})
		l, err := Listen(host + ":0")
		require.NoError(t, err)
		served := make(chan error, 1)
		go func() { served <- srv.Serve(l) }()
		port := l.Addr().(*net.TCPAddr).Port
		hosts := localHosts(t)
		for _, h := range hosts {
			dial(t, net.JoinHostPort(h, strconv.Itoa(port))).do("PING", "+PONG\r\n")
		}
		dial(t, l.Addr().String()).do("CONFIG GET bind", pair("bind", strings.Join(hosts, " ")))

		require.NoError(t, srv.Close())
		require.ErrorIs(t, <-served, ErrServerClosed)
		require.NoError(t, s.Close())
		_, err = l.Accept()
		require.ErrorIs(t, err, net.ErrClosed)
		again, err := Listen(fmt.Sprintf("%s:%d", host, port))
		require.NoError(t, err, "Close must release the port")
		require.NoError(t, again.Close())
	}
}

// localHosts returns the loopback addresses that are available on this machine.
func localHosts(t *testing.T) (hosts []string) {
	t.Helper()
	for _, h := range []string{"127.0.0.1", "::1"} {
		if l, err := net.Listen("tcp", net.JoinHostPort(h, "0")); err == nil {
			hosts = append(hosts, h)
			require.NoError(t, l.Close())
		}
	}
	require.NotEmpty(t, hosts)
	return hosts
}

// TestLocalPortInUse checks that Listen fails if the port is in use on either loopback address. Otherwise some
// clients would reach another program.
func TestLocalPortInUse(t *testing.T) {
	for _, h := range localHosts(t) {
		taken, err := net.Listen("tcp", net.JoinHostPort(h, "0"))
		require.NoError(t, err)
		_, err = Listen(fmt.Sprintf(":%d", taken.Addr().(*net.TCPAddr).Port))
		require.True(t, neterr.Is(err, syscall.EADDRINUSE), err)
		require.NoError(t, taken.Close())
	}
}

func TestParseMemory(t *testing.T) {
	for text, want := range map[string]int64{"0": 0, "1048576": 1 << 20, "100mb": 100 << 20, "1K": 1000, "2Gb": 2 << 30, "5b": 5} {
		n, err := ParseMemory(text)
		require.NoError(t, err)
		require.Equal(t, want, n, text)
	}
	for _, text := range []string{"", "mb", "-1", "1.5gb", "10tb", "9223372036854775807kb"} {
		_, err := ParseMemory(text)
		require.EqualError(t, err, fmt.Sprintf("resp: invalid memory size: %q is not a number of bytes; use a value such as 1048576 or 100mb", text))
	}
}

// TestOptionsHideThePassword checks the output of fmt and slog.
func TestOptionsHideThePassword(t *testing.T) {
	o := Options{Password: "swordfish", MaxClients: 77}
	var log strings.Builder
	slog.New(slog.NewJSONHandler(&log, nil)).Info("a server", "options", o, "pointer", &o)
	slog.New(slog.NewTextHandler(&log, nil)).Info("a server", "options", o, "in", []Options{o})
	for _, shown := range []string{fmt.Sprint(o), fmt.Sprintf("%+v", &o), fmt.Sprintf("%#v", o), fmt.Sprintf("%v", struct{ O Options }{o}), log.String()} {
		require.NotContains(t, shown, "swordfish")
		require.Contains(t, shown, "77")
	}
	require.Equal(t, "swordfish", o.Password)
}
