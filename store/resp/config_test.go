package resp

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist/snapshot"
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
		names, err := filepath.Glob(filepath.Join(dir, snapshot.Pattern))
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
	for _, text := range []string{"hz x\nhz 1\nport 1\n", "hz\nhz 1\nmasterauth \"a\n"} {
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

// TestConfigFileKeepsUsers checks that users survive a restart after CONFIG REWRITE, and override the options.
func TestConfigFileKeepsUsers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "redis.conf")
	require.NoError(t, os.WriteFile(path, []byte("user file on >a +@all\nacl-pubsub-default allchannels\n"), 0o600))
	users := map[string]string{"same": "on >a", "changed": "on >a", "deleted": "on >a"}
	o := Options{ConfigFile: path, ACL: &ACL{Users: users}}
	_, addr := start(t, o)
	p := dial(t, addr)
	p.do("ACL SETUSER changed resetpass >b\r\nACL DELUSER deleted\r\nCONFIG REWRITE", "+OK\r\n:1\r\n+OK\r\n")
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NotRegexp(t, "same|user default", string(text))
	require.Len(t, users, 3)

	_, addr = start(t, o)
	p = dial(t, addr)
	p.do("AUTH same a\r\nAUTH changed b\r\nAUTH file a\r\nPUBLISH c m", "+OK\r\n+OK\r\n+OK\r\n:0\r\n")
	p.do("AUTH deleted a", "-WRONGPASS")
}
