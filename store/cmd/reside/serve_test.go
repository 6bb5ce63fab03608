//go:build unix

package main

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/cli/datadir"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

func (p peer) config(name string) string {
	v, err := p.Do("CONFIG", "GET", name)
	require.NoError(p, err)
	require.Len(p, v.Elems, 2, v.Text)
	return v.Elems[1].Text
}

func TestServeKeepsData(t *testing.T) {
	sh := newShell(t)
	sh.serve(`--save ""`).stop(syscall.SIGINT)
	require.Len(t, sh.files("."), 1, "a server without save rules must not write a snapshot")
	s := sh.serve("--appendonly no")
	s.do("SET a 1")
	s.stop(syscall.SIGTERM)
	for _, args := range []string{"", `--save ""`} { // the second run continues to use the log
		s = sh.serve(args)
		s.do("INCR a")
		s.stop(syscall.SIGKILL)
	}
	s = sh.serve("--json")
	require.Equal(t, `"3"`, s.do("GET a"))
	sh.requireOutput(exitFailure, "serve --port 0 --unixsocket s", "in use")
	s.stop(syscall.SIGTERM)
	require.Contains(t, s.out.String(), `"msg":"Reside accepts connections on`)
	require.Contains(t, s.out.String(), `"position":3`, "the store must write to the server's log")
}

func TestSignalWaitsForALaggingReplica(t *testing.T) {
	sh := newShell(t)
	s := sh.serve(`--save "" --shutdown-timeout 1000`)
	addr := "127.0.0.1:" + s.config("port")
	link, primary, replica := oracle.StartProxy(t, addr), oracle.NodeAt(t, addr), oracle.NodeAt(t, oracle.StartRedis(t))
	replica.Follow(link.Addr)
	replica.CatchUp(primary)
	link.Stall(true)
	s.do("SET k v")
	terminate := func() {
		require.NoError(t, s.cmd.Process.Signal(syscall.SIGTERM))
		primary.Until("the shutdown is waiting", func() bool { return strings.Contains(primary.Must("INFO server"), "shutdown_in_milliseconds") })
		require.Equal(t, `"v"`, sh.dial(addr).do("GET k"))
	}
	terminate()
	s.do("SHUTDOWN ABORT", "SET after 1")
	terminate()
	link.Stall(false)
	<-s.ended
	require.True(t, s.cmd.ProcessState.Success(), s.log.String())
	require.Equal(t, "1", replica.Must("GET after"))
}

// TestServeReadsAsRedis checks that serve and redis-server derive the same settings from the same files and flags.
func TestServeReadsAsRedis(t *testing.T) {
	sh := newShell(t)
	sh.write("conf.d/1.conf", "save 300 10\nmaxmemory 1g\n")
	sh.write("conf.d/2.conf", "MaxMemory 2GB\nhash-max-ziplist-entries 7")
	text := "# it's a comment\nsave \"\"\nsave 900 1\n\tmasterauth \"a \\\"b\\x41#\"\nmasteruser 'it\\'s'\nhz 20\nhz 30\ntimeout 500\ninclude " + sh.path("conf.d/*.conf") +
		"\nclient-output-buffer-limit pubsub 1mb 1k 3\nclient-output-buffer-limit replica 0 0 0\ndatabases 4\nappendfsync always\n"
	sh.write("plain.conf", text)
	sh.write("redis.conf", "\ufeff"+strings.ReplaceAll(text, "\n", "\r\n"))
	const flags = ` --timeout 900 --list-max-listpack-size -3 "--slave-priority 5" --notify-keyspace-events ""`
	r := sh.dial(oracle.StartRedis(t, words("--include "+sh.path("plain.conf")+flags)...))
	s := sh.serve("redis.conf --bind 127.0.0.1" + flags)
	for _, name := range words("hz bind save maxmemory hash-max-listpack-entries masterauth masteruser timeout client-output-buffer-limit databases appendfsync list-max-listpack-size replica-priority") {
		require.Equal(t, r.config(name), s.config(name), name)
	}
	require.Regexp(t, "^ignored, as [^:]*: hz\n$", s.stop(syscall.SIGTERM))
}

// TestServeKnowsEveryDirective checks that serve accepts every setting that CONFIG GET * returns on Redis and Valkey.
func TestServeKnowsEveryDirective(t *testing.T) {
	for _, name := range append(oracle.OtherVersions(), "redis-7.0") {
		t.Run(name, func(t *testing.T) {
			sh := newShell(t)
			var addr string
			if name == "redis-7.0" {
				addr = oracle.StartRedis(t)
			} else {
				addr = oracle.StartOther(t, name)
			}
			all, err := sh.dial(addr).Do("CONFIG", "GET", "*")
			require.NoError(t, err)
			require.Greater(t, len(all.Elems), 250)
			for pair := range slices.Chunk(all.Elems, 2) {
				sh.stdin += fmt.Sprintf("%s %q\n", pair[0].Text, pair[1].Text)
			}
			sh.ok("serve - --dry-run")
		})
	}
}

func TestServeWithTheFileOfDebian(t *testing.T) {
	sh := newShell(t)
	text, err := os.ReadFile("/etc/redis/redis.conf")
	if err != nil {
		t.Skip("the redis.conf of Debian's redis-server cannot be read: ", err)
	}
	sh.write("redis.conf", string(text))
	s := sh.serve("redis.conf --dir " + sh.path("data") + " --logfile log --pidfile pid")
	s.do("SET k v", "CONFIG SET timeout 700", "CONFIG REWRITE")
	require.Equal(t, fmt.Sprintln(s.cmd.Process.Pid), sh.read("data/pid"))
	require.Equal(t, 1, strings.Count(s.stop(syscall.SIGTERM), "daemonize"))
	require.NoFileExists(t, sh.path("data/pid"))
	require.Contains(t, sh.read("data/log"), "accepts connections")
	require.Equal(t, "v\n", sh.ok("get data k"))
	require.Equal(t, strings.Replace(string(text), "\ntimeout 0\n", "\ntimeout 700\n", 1), sh.read("redis.conf"))
}

func TestServeRefuses(t *testing.T) {
	sh := newShell(t)
	for line, why := range map[string]string{
		"rename-command GET": "rename-command: requires", "user ada on >s3cret +nothing": "user: rule",
		"aclfile none": "aclfile: read ACL file", "tls-ciphers HIGH": "tls-ciphers: not supported",
		"cluster-enabled yes": "cluster-enabled: joining a Redis Cluster is not supported; for shards with failover, run reside-cluster",
		"preload-file rdb:a":  "preload-file: not supported", "tls-expected-peer-name a": "tls-expected-peer-name: not supported",
		"loadmodule a.so":   "loadmodule: modules",
		"requirepas s3cret": "requirepas: unknown directive", "requirepass s3cret # mine": "requirepass: too many arguments", `requirepass "s3cret`: "unbalanced quotes",
		"maxmemory lots": "maxmemory: argument must be", "port 70000": "port: must be a number", "save 1": "save:", "replicaof a:1": "replicaof: must be a host",
		"include redis.conf": "include: include cycle", "include none": "include: open none", "tls-port 1": "tls-port: requires",
		"locale-collate de_DE": "locale-collate: Invalid locale", "requirepass": "requirepass: missing value",
	} {
		sh.write("redis.conf", "\n"+line+"\n")
		sh.requireOutput(exitUsage, "serve redis.conf --dry-run", "redis.conf:2: "+why)
	}
	sh.requireOutput(exitUsage, "serve --port 0 --unixsocket s --dir data --appendfsync often", "the command line: appendfsync")
	sh.requireOutput(exitUsage, "serve -port 1 --dry-run", "two dashes")
	sh.requireOutput(0, "serve --bind * --requirepass s3cret --port=7000 --cluster-enabled yes --cluster-enabled no --dry-run", "0.0.0.0:7000, with a password")
	require.Len(t, sh.files("."), 2)
}

func TestServeTakesOverFromRedis(t *testing.T) {
	sh := newShell(t)
	sh.writeRedisData("no", "yes")
	require.NoError(t, errors.Join(os.RemoveAll(sh.path("no/appendonlydir")), os.Remove(sh.path("yes/dump.rdb"))))
	whole := sh.read("no/dump.rdb")
	sh.write("no/dump.rdb", whole[:len(whole)-20])
	before := sh.files("no")
	sh.requireOutput(exitFailure, "serve --dir no --port 0 --unixsocket s", "dump.rdb")
	require.Equal(t, before, sh.files("no"))
	sh.write("no/dump.rdb", whole)
	for dir, keys := range map[string]string{"no": ":7", "yes": ":8"} {
		before := sh.files(dir)
		s := sh.serve("--dir " + dir + " --appendonly " + dir)
		require.Equal(t, keys, s.do("DBSIZE"))
		s.do("FLUSHALL")
		require.Contains(t, s.stop(syscall.SIGTERM), "took over")
		s = sh.serve("--dir " + dir)
		require.Equal(t, ":0", s.do("DBSIZE"))
		require.Contains(t, s.stop(syscall.SIGTERM), "is not read")
		require.Subset(t, sh.files(dir), before)
	}
}

func TestServeRefusesDataThatItHasNotImported(t *testing.T) {
	sh := newShell(t)
	sh.writeRedisData("final")
	sh.ok("convert final/appendonlydir final.rdb")
	sh.write("final/dump.rdb", sh.read("final.rdb")) // as after SHUTDOWN SAVE
	s := sh.serve("--dir final")
	require.Equal(t, ":8", s.do("DBSIZE"))
	require.Regexp(t, "is not read.*\ntook over", s.stop(syscall.SIGTERM))
	require.Equal(t, 2, strings.Count(sh.serve("--dir final").stop(syscall.SIGTERM), "is not read"))

	// The restored store has the record of the import too.
	sh.ok("backup final final.backup")
	sh.ok("restore final.backup restored")
	sh.write("restored/dump.rdb", sh.read("final.rdb"))
	sh.serve("--dir restored").stop(syscall.SIGTERM)

	sh.writeRedisData("other")
	for _, dir := range []string{"final", "restored"} {
		sh.write(dir+"/dump.rdb", sh.read("other/dump.rdb"))
		sh.requireOutput(exitFailure, "serve --port 0 --unixsocket s --dir "+dir, "is not the data that the store has imported")
	}
	primary := strings.Replace(oracle.StartRedis(t), ":", " ", 1)
	sh.serve("--dir final --replicaof " + primary).stop(syscall.SIGTERM)

	s = sh.serve("--dir written")
	s.do("SET k v")
	s.stop(syscall.SIGTERM)
	sh.write("written/dump.rdb", sh.read("final.rdb"))
	sh.requireOutput(exitFailure, "serve --port 0 --unixsocket s --dir written", "has never imported")
}

func TestServeDoesNotStartEmptyBesideRedis(t *testing.T) {
	sh := newShell(t)
	sh.writeRedisData("yes")
	dump := sh.read("yes/dump.rdb")
	for _, flags := range []string{"", " --appendonly no", " --appendonly yes"} {
		sh.requireOutput(exitFailure, "serve --dir yes --port 0 --unixsocket s"+flags, "hold different data")
	}

	sh.write("app.rdb", dump)
	sh.requireOutput(exitUsage, "serve --port 0 --unixsocket s", "name it with dbfilename")
	sh.requireOutput(exitUsage, "serve --port 0 --unixsocket s --dbfilename dump.rdb", "name it with dbfilename")
	sh.serve("--dbfilename other.rdb").stop(syscall.SIGTERM)
	s := sh.serve("--dbfilename app.rdb")
	require.Equal(t, ":7", s.do("DBSIZE"), "a store that has never been written must import the file")
	s.stop(syscall.SIGKILL)
	require.Len(t, strings.Fields(sh.ok("keys .")), 7)
}

func TestConfigRewrite(t *testing.T) {
	sh := newShell(t)
	sh.write("more.conf", "maxmemory 1gb\nsave 5 5\n")
	sh.write("redis.conf", "# mine\r\nmaxmemory 2gb\r\ninclude more.conf\r\nslave-priority 1\r\nuser default on nopass ~* &* +@all\r\nrepl-backlog-size 2mb\r\nhz 20")
	require.NoError(t, errors.Join(os.Symlink("redis.conf", sh.path("link")), os.Chmod(sh.path("redis.conf"), 0o640)))
	s := sh.serve("link --masterauth s3cret")
	s.do(`CONFIG SET maxmemory 0 replica-priority 2 save "60 1" requirepass "a b"`, `AUTH "a b"`, "CONFIG REWRITE", "CONFIG REWRITE")
	s.stop(syscall.SIGTERM)
	require.Equal(t, "# mine\r\ninclude more.conf\r\nreplica-priority 2\r\nrepl-backlog-size 2mb\r\nhz 20\r\nmaxmemory 0\r\nrequirepass \"a b\"\r\nsave \"\"\r\nsave 60 1\r\n", sh.read("redis.conf"))
	info, err := os.Stat(sh.path("redis.conf"))
	require.NoError(t, err)
	require.Equal(t, fs.FileMode(0o640), info.Mode())
	s = sh.serve("link")
	s.do(`AUTH "a b"`)
	require.Equal(t, "0, 60 1", s.config("maxmemory")+", "+s.config("save"))
}

func TestNoEvictKeysSurviveRewrite(t *testing.T) {
	sh := newShell(t)
	sh.write("redis.conf", "no-evict-keys lock:* id:?\n")
	s := sh.serve("redis.conf")
	require.Equal(t, "lock:* id:?", s.config("no-evict-keys"))
	s.do(`CONFIG SET no-evict-keys "a\\*  b'c'"`, "CONFIG REWRITE")
	s.stop(syscall.SIGTERM)
	require.Equal(t, `a\* b?c?`, sh.serve("redis.conf").config("no-evict-keys"))
}

// TestServeAReplicaOverTLS checks replication and compare over TLS, with a primary that has both a plain port and a
// TLS port.
func TestServeAReplicaOverTLS(t *testing.T) {
	sh := newShell(t)
	lender := httptest.NewTLSServer(nil) // provides a certificate for 127.0.0.1
	lender.Close()
	key, err := x509.MarshalPKCS8PrivateKey(lender.TLS.Certificates[0].PrivateKey)
	require.NoError(t, err)
	sh.write("key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	sh.write("crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: lender.Certificate().Raw})))
	port := strconv.Itoa(oracle.FreePort(t))
	primary := sh.serve("--save --requirepass s3cret --repl-diskless-sync-delay 0 --tls-cert-file crt --tls-key-file key --tls-auth-clients no --tls-port " + port)
	primary.do("AUTH s3cret", "SET k v")
	require.Equal(t, primary.addr, "127.0.0.1:"+primary.config("port"))
	sh.write("redis.conf", "slaveof 127.0.0.1 "+port+"\n")
	replica := sh.serve("redis.conf --masterauth s3cret --tls-replication yes --tls-ca-cert-file crt")
	require.Eventually(t, func() bool { v, _ := replica.Do("GET", "k"); return v.Text == "v" }, testenv.HangTimeout, 5*time.Millisecond)
	both := "compare rediss://:s3cret@127.0.0.1:" + port + " " + replica.addr
	sh.requireOutput(0, both+" --cacert crt", "1 keys")
	sh.requireOutput(exitFailure, both, "certificate")
	replica.do("REPLICAOF NO ONE", "CONFIG REWRITE")
	require.Equal(t, "replicaof no one\n", sh.read("redis.conf"))
}

func TestSupervised(t *testing.T) {
	sh := newShell(t)
	systemd, err := net.ListenPacket("unixgram", sh.path("n"))
	require.NoError(t, err)
	defer func() { _ = systemd.Close() }()
	sh.env = []string{"NOTIFY_SOCKET=" + sh.path("n")}
	s := sh.serve("--supervised systemd --daemonize no")
	require.NoError(t, systemd.SetDeadline(time.Now().Add(testenv.HangTimeout)))
	b := make([]byte, 100)
	s.stop(syscall.SIGTERM)
	for _, want := range []string{"READY=1\n", "STOPPING=1\n"} {
		n, _, err := systemd.ReadFrom(b)
		require.NoError(t, err)
		require.Equal(t, want, string(b[:n]))
	}
	require.Regexp(t, `(?s)msg="shutting down".*signal=terminated.*msg="server stopped"\n$`, s.out.String())
}

func TestScriptsLogOnlyIfAsked(t *testing.T) {
	sh := newShell(t)
	for times, flags := range []string{"", " --log-scripts yes"} {
		s := sh.serve("--logfile log" + flags)
		s.do(`EVAL "redis.log(redis.LOG_WARNING, 's3cret', 7) redis.log(redis.LOG_VERBOSE, 'chatter') pcall(redis.log, 2^32, 'odd') pcall(redis.log, 0/0, 'odd') return 1" 0`,
			`FUNCTION LOAD REPLACE "#!lua name=l\nredis.register_function('f', function() redis.log(redis.LOG_NOTICE, ('x'):rep(5000)) return 1 end)"`, "FCALL f 0")
		s.stop(syscall.SIGTERM)
		log := sh.read("log")
		require.Equal(t, 2*times, strings.Count(log, "script called redis.log"), log)
		require.Equal(t, times, strings.Count(log, `level=WARN msg="script called redis.log" text="s3cret 7"`), log)
		require.Equal(t, times, strings.Count(log, `level=INFO msg="script called redis.log" text=`+strings.Repeat("x", 1024)+"\n"), log)
	}
}

// TestServeFromADumpInMemory checks that a server without persistence loads dump.rdb, applies its options, and
// creates no store files.
func TestServeFromADumpInMemory(t *testing.T) {
	sh := newShell(t)
	sh.writeRedisData(".")
	require.NoError(t, os.RemoveAll(sh.path("appendonlydir")))
	sh.write("redis.conf", "save \"\"\nlog-scripts yes\ndatabases 20\nlogfile log\n")
	s := sh.serve("redis.conf")
	require.Equal(t, ":7", s.do("DBSIZE"))
	s.do("SELECT 19", `EVAL "redis.log(redis.LOG_WARNING, 'hello') return 1" 0`)
	s.stop(syscall.SIGTERM)
	require.Contains(t, sh.read("log"), `msg="script called redis.log" text=hello`)
	require.False(t, datadir.IsStore(sh.path(".")))
}
