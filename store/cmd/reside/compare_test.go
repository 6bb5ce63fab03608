//go:build unix

package main

import (
	"errors"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

// TestCompare checks the compare command on Redis and Reside, with more keys and elements than fit in one batch.
func TestCompare(t *testing.T) {
	sh := newShell(t)
	a, b := sh.dial(oracle.StartRedis(t)), sh.serve("--save --databases 20 --hash-max-listpack-entries 0").peer
	fill := slices.Clone(seedCommands)
	for i := range 1100 {
		for _, form := range []string{"SET k# v", "RPUSH L #", "SADD S m#", "HSET H f# v", "ZADD Z #.1 m#", "XADD X #-1 f v", "XADD P #-1 f v"} {
			fill = append(fill, strings.ReplaceAll(form, "#", strconv.Itoa(i)))
		}
	}
	fill = append(fill, "XGROUP CREATE P g 0", "XREADGROUP GROUP g ada STREAMS P >")
	a.do(fill...)
	b.do(append(fill, "PEXPIREAT l 4102444800900")...)
	both := "compare --recheck 0s " + a.addr + " " + b.addr
	require.Equal(t, "1114 keys, of which 0 differ\n", sh.ok(both))
	sh.requireOutput(exitNo, both+" --match l --tolerance 899ms", `~ 0 "l": it expires at`)

	b.do("SET s other", "LSET L 1099 x", "SREM S m7", "HSET H f7 w", "ZINCRBY Z 1e-9 m7", "XDEL X 1050-1", "XCLAIM P g bob 0 1050-1",
		"HEXPIRE h 1000 FIELDS 1 f", "PERSIST l", "SET z text", "DEL k5", "SET new 1", "SELECT 19", "SET help three")
	out, _ := sh.exits(exitNo, both)
	require.Equal(t, `~ 0 "H": another value
~ 0 "L": another value
~ 0 "P": other groups, pending messages or last ID
~ 0 "S": another value
~ 0 "X": another value
~ 0 "Z": another value
~ 0 "h": other deadlines of fields
- 0 "k5"
~ 0 "l": it expires only in the first, at 2100-01-01 00:00:00 +0000 UTC
+ 0 "new"
~ 0 "s": another value
~ 0 "z": a zset, and a string
+ 19 "help"
1116 keys, of which 13 differ
`, out)
	sh.requireOutput(0, "compare "+a.addr+"/3 "+b.addr+"/19", "1 keys")
}

func TestCompareWithOtherVersions(t *testing.T) {
	sh := newShell(t)
	s := sh.serveFilled()
	for _, name := range oracle.OtherVersions() {
		other := sh.dial(oracle.StartOther(t, name))
		other.do(seedCommands...)
		sh.requireOutput(0, "compare --tolerance 1m "+s.addr+" "+other.addr, "8 keys")
	}
}

func TestComparePasswords(t *testing.T) {
	sh := newShell(t)
	s := sh.serve("--save --requirepass s3cret/ --unixsocket s")
	echo := oracle.StartRedis(t, "--rename-command", "AUTH", "")
	sh.env = []string{"RESIDE_AUTH_SECOND=s3cret/"}
	sh.requireOutput(0, "compare redis://default:s3cret%2F@"+s.addr+" unix:s", "0 keys")
	sh.requireOutput(exitUsage, "compare redis://:s3cret/@"+s.addr+" unix:s", "the first server")
	sh.requireOutput(exitFailure, "compare redis://:s3cret@"+s.addr+" unix:s", s.addr+": authentication failed")
	sh.requireOutput(exitFailure, "compare redis://:s3cret@"+echo+" unix:s", "authentication failed")
	sh.requireOutput(exitFailure, "compare unix:s unix:s", "NOAUTH")
}

// laggingHook simulates replication lag by calling arrive when a key is read for the second time.
type laggingHook struct {
	reads  atomic.Int64
	arrive func()
}

func (*laggingHook) Connect(net.Addr) bool { return true }

func (l *laggingHook) Command(c resp.Call) (v resp.Verdict) {
	if c.Name == "type" && l.reads.Add(1) == 2 {
		l.arrive()
	}
	return v
}

func TestCompareRechecksDifferences(t *testing.T) {
	sh := newShell(t)
	primary, s := sh.serve("--save"), store.New(store.Options{})
	primary.do("SET k v")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	both := "compare " + primary.addr + " " + l.Addr().String()

	cmd := sh.command(both)
	require.NoError(t, cmd.Start())
	silent, err := l.Accept()
	require.NoError(t, errors.Join(err, cmd.Process.Signal(os.Interrupt)))
	require.EqualError(t, cmd.Wait(), "exit status 130")
	sh.requireOutput(exitFailure, both+" --timeout 50ms", "timeout")

	srv := resp.NewServer(s, resp.Options{Hook: &laggingHook{arrive: func() { _ = types.NewString[string](s, "k").Set(t.Context(), "v") }}})
	go func() { _ = srv.Serve(l) }()
	sh.ok(both + " --recheck 1ms")
	require.NoError(t, errors.Join(silent.Close(), srv.Close(), s.Close()))
}
