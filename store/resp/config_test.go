package resp

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/store"
)

func TestConfigDescribesAndChangesFiles(t *testing.T) {
	dir := t.TempDir()
	s, err := store.Open(dir, store.Options{Durability: store.Durability{NoMappedTail: true}})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	_, addr := serve(t, s, Options{})
	p := dial(t, addr)
	p.do("CONFIG GET aof-mapped-tail", pair("aof-mapped-tail", "no"))
	const size = 1 << 20
	p.do("SETRANGE zeros 1048575 x", ":1048576\r\n")
	for _, compress := range []string{"no", "yes"} {
		p.do("CONFIG SET rdbcompression "+compress+"\r\nSAVE", "+OK\r\n+OK\r\n")
		names, err := filepath.Glob(filepath.Join(dir, snapdir.Pattern))
		require.NoError(t, err)
		info, err := os.Stat(slices.Max(names))
		require.NoError(t, err)
		require.Equal(t, compress == "yes", info.Size() < size, compress)
	}
}

func TestConfigFileErrorNamesEveryBadLine(t *testing.T) {
	s := store.New(store.Options{})
	defer func() { require.NoError(t, s.Close()) }()
	path := filepath.Join(t.TempDir(), "redis.conf")
	for _, text := range []string{"timeout x\nhz 1\ntls-port 1\n", "timeout\nhz 1\nmasterauth \"a\n"} {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		srv := NewServer(s, Options{ConfigFile: path})
		require.ErrorContains(t, srv.Err(), "redis.conf:1: ")
		require.ErrorContains(t, srv.Err(), "redis.conf:3: ")
		require.Equal(t, 1, strings.Count(srv.Err().Error(), "\n"))
		require.NoError(t, srv.Close())
	}
}

// TestGetCertificateRenewsCertificate checks the README's way to replace a certificate without a restart.
func TestGetCertificateRenewsCertificate(t *testing.T) {
	var current atomic.Pointer[tls.Certificate]
	config := tlsConfig()
	config.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return current.Load(), nil }
	_, addr := start(t, Options{TLS: config})
	connect := func(trusted *x509.CertPool) *peer {
		c, err := tls.Dial("tcp", addr, &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: trusted})
		require.NoError(t, err)
		return newPeer(t, c)
	}
	var peers []*peer
	for range 2 {
		cert, pool := certificate(t, serverAuth)
		current.Store(&cert)
		peers = append(peers, connect(pool))
		for _, p := range peers {
			p.do("PING", "+PONG\r\n")
		}
	}
}

// TestConfigFileKeepsUsers checks that users survive a restart after CONFIG REWRITE, until their options change.
func TestConfigFileKeepsUsers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "redis.conf")
	require.NoError(t, os.WriteFile(path, []byte("user default on nopass +@all\nuser file on >a +@all\nacl-pubsub-default allchannels\n"), 0o600))
	users := map[string]string{"same": "on >a", "changed": "on >a", "deleted": "on >a"}
	o := Options{ConfigFile: path, ACL: &ACL{Users: users}}
	_, addr := start(t, o)
	p := dial(t, addr)
	p.do("ACL SETUSER changed resetpass >b\r\nACL DELUSER deleted\r\nCONFIG REWRITE", "+OK\r\n:1\r\n+OK\r\n")
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NotContains(t, string(text), "same")
	require.Len(t, users, 3)

	_, addr = start(t, o)
	p = dial(t, addr)
	p.do("AUTH same a\r\nAUTH changed b\r\nAUTH file a\r\nPUBLISH c m", "+OK\r\n+OK\r\n+OK\r\n:0\r\n")
	p.do("AUTH deleted a", "-WRONGPASS")

	users["changed"] = "on >rotated"
	require.ErrorContains(t, openEmpty(t, o).Err(), "user changed contradicts ACL.Users")
}

// TestConfigFileKeepsEventClasses follows Redis 8.12. Earlier versions drop n, o and c if A is present.
func TestConfigFileKeepsEventClasses(t *testing.T) {
	o := Options{ConfigFile: filepath.Join(t.TempDir(), "redis.conf")}
	require.NoError(t, os.WriteFile(o.ConfigFile, nil, 0o600))
	_, addr := start(t, o)
	dial(t, addr).do("CONFIG SET notify-keyspace-events KAnoc\r\nCONFIG REWRITE", "+OK\r\n+OK\r\n")
	_, addr = start(t, o)
	dial(t, addr).do("CONFIG GET notify-keyspace-events", pair("notify-keyspace-events", "AnocK"))
}

func TestConfigFileOfAServerProcess(t *testing.T) {
	t.Chdir(t.TempDir())
	const text = `daemonize yes
bind 127.0.0.1 -::1
port 6379
dir /var/lib/redis
pidfile /run/redis/redis.pid
logfile /var/log/redis/redis.log
supervised systemd
io-threads 4
commandlog-request-larger-than 1
rename-command DBSIZE count
databases 4
databases 16
`
	require.NoError(t, os.WriteFile("redis.conf", []byte(text+"save \"''\"\nprimaryuser ada\n"), 0o600))
	var log strings.Builder
	s := store.New(store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	_, addr := serve(t, s, Options{ConfigFile: "redis.conf"})
	dial(t, addr).do("CONFIG GET io-threads\r\nCONFIG REWRITE", pair("io-threads", "4")+"+OK\r\n")
	dial(t, addr).do("COUNT\r\nDBSIZE", ":0\r\n-ERR unknown command")
	rewritten, err := os.ReadFile("redis.conf")
	require.NoError(t, err)
	require.Equal(t, text+"save \"\"\nmasteruser ada\n", string(rewritten))
	require.NoError(t, s.Close())
	require.Contains(t, log.String(), "bind, port, pidfile, logfile, supervised, dir")
	require.Contains(t, log.String(), "daemonize")
}

func TestConfigFileIncludes(t *testing.T) {
	t.Chdir(t.TempDir())
	_, primary := start(t, Options{})
	included := "maxmemory 1gb\nmasterauth secret\nuser same on >a\nuser changed on >a\n" +
		"user default on nopass ~* +@all\nslaveof " + strings.Replace(primary, ":", " ", 1)
	require.NoError(t, os.WriteFile("more.conf", []byte(included), 0o600))
	require.NoError(t, os.WriteFile("redis.conf", []byte("include m*.conf\n"), 0o600))
	o := Options{ConfigFile: "redis.conf"}
	require.True(t, o.Follows())
	_, addr := start(t, o)
	p := dial(t, addr)
	p.do("CONFIG GET maxmemory", pair("maxmemory", "1073741824"))
	for _, line := range []string{"CONFIG SET maxmemory 0", "ACL SETUSER changed >b", "REPLICAOF NO ONE", "CONFIG REWRITE"} {
		p.do(line, "+OK\r\n")
	}
	text, err := os.ReadFile("redis.conf")
	require.NoError(t, err)
	require.NotRegexp(t, "secret|same", string(text))

	require.False(t, o.Follows())
	_, addr = start(t, o)
	dial(t, addr).do("CONFIG GET maxmemory\r\nAUTH same a\r\nAUTH changed b", pair("maxmemory", "0")+"+OK\r\n+OK\r\n")

	require.NoError(t, os.WriteFile("redis.conf", []byte("include missing.conf\n"), 0o600))
	require.ErrorContains(t, o.Check(), "redis.conf:1: include: open missing.conf")
}

func TestConfigAndACLFilesInUTF16(t *testing.T) {
	t.Chdir(t.TempDir())
	encoder := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder()
	for name, text := range map[string]string{
		"redis.conf": "aclfile users.acl\ninclude more.conf\n",
		"more.conf":  "maxmemory 1gb\n",
		"users.acl":  "user default off\nuser zoë on >secret +@all\n",
	} {
		encoded, err := encoder.Bytes([]byte(text))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(name, encoded, 0o600))
	}
	_, addr := start(t, Options{ConfigFile: "redis.conf"})
	p := dial(t, addr)
	p.do("AUTH zoë secret\r\nCONFIG GET maxmemory", "+OK\r\n"+pair("maxmemory", "1073741824"))

	p.do("CONFIG REWRITE", "+OK\r\n")
	rewritten, err := os.ReadFile("redis.conf")
	require.NoError(t, err)
	require.Equal(t, "aclfile users.acl\ninclude more.conf\n", string(rewritten))
}

func TestACLFileIsRelativeToDir(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("data", 0o700))
	require.NoError(t, os.WriteFile("redis.conf", []byte("dir data\naclfile users.acl\n"), 0o600))
	require.NoError(t, os.WriteFile("users.acl", []byte("user default off\nuser ada on >secret +@all\n"), 0o600))
	o := Options{ConfigFile: "redis.conf"}
	path := filepath.Join("data", "users.acl")

	s := store.New(store.Options{})
	defer func() { require.NoError(t, s.Close()) }()
	srv := NewServer(s, o)
	require.ErrorContains(t, srv.Err(), "read ACL file: open "+path)
	require.ErrorIs(t, srv.ListenAndServe("127.0.0.1:0"), os.ErrNotExist)
	require.NoError(t, srv.Close())

	require.NoError(t, os.Rename("users.acl", path))
	_, addr := start(t, o)
	dial(t, addr).do("AUTH ada secret", "+OK\r\n")
}
