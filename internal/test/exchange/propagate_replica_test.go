package exchange

import (
	"bufio"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/redisver"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl/propagate"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// testTimeout is how long a test waits for a replica.
const testTimeout = testenv.HangTimeout

// replica is a real server for which the test acts as the primary.
type replica struct {
	name string
	addr string
	log  string
	conn net.Conn

	mu     sync.Mutex
	w      propagate.Writer
	buf    []byte
	sent   int64
	behind bool // a record needed a newer version or a module, and was not sent
	acked  chan int64
}

// startReplica starts the named server as an empty replica of the test.
func startReplica(t testing.TB, name string, v redisver.Version) *replica {
	r := &replica{name: name, w: propagate.Writer{Version: v}, log: filepath.Join(t.TempDir(), "log"), acked: make(chan int64, 1)}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = l.Close() }()
	host, port, err := net.SplitHostPort(l.Addr().String())
	require.NoError(t, err)
	args := []string{"--replicaof", host, port, "--logfile", r.log, "--rename-command", "EVAL", ""}
	args = append(args, "--repl-timeout", "3600") // unlike a real primary, the test sends no PING while it is busy
	if name == "redis" {
		r.addr = oracle.StartRedis(t, args...)
	} else {
		r.addr = oracle.StartOther(t, name, args...)
	}
	require.NoError(t, l.(*net.TCPListener).SetDeadline(time.Now().Add(testTimeout)))
	r.conn, err = l.Accept()
	require.NoError(t, err)
	in := bufio.NewReader(r.conn)
	require.NoError(t, r.handshake(in))
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.readAcks(in)
	}()
	t.Cleanup(func() {
		_ = r.conn.Close()
		<-done
		log, err := os.ReadFile(r.log)
		require.NoError(t, err)
		require.NotContains(t, string(log), "CRITICAL", "the replica %s must not log a critical error", name)
	})
	return r
}

// handshake answers the replica's commands until PSYNC, and then sends an empty RDB file.
func (r *replica) handshake(in *bufio.Reader) error {
	for {
		v, err := oracle.ReadValue(in)
		if err != nil {
			return err
		}
		answer := "+OK\r\n"
		switch strings.ToUpper(v.Elems[0].Text) {
		case "PING":
			answer = "+PONG\r\n"
		case "PSYNC":
			const empty = "REDIS0009\xff\x00\x00\x00\x00\x00\x00\x00\x00"
			_, err := r.conn.Write([]byte("+FULLRESYNC " + strings.Repeat("a", 40) + " 0\r\n$" + strconv.Itoa(len(empty)) + "\r\n" + empty))
			return err
		}
		if _, err := r.conn.Write([]byte(answer)); err != nil {
			return err
		}
	}
}

// readAcks keeps the last offset that the replica acknowledged in r.acked. A replica sends one every second, whether
// or not the test is waiting.
func (r *replica) readAcks(in *bufio.Reader) {
	defer close(r.acked)
	for {
		v, err := oracle.ReadValue(in)
		if err != nil {
			return
		}
		if n, err := strconv.ParseInt(v.Elems[len(v.Elems)-1].Text, 10, 64); err == nil {
			select {
			case <-r.acked:
			default:
			}
			r.acked <- n
		}
	}
}

func (r *replica) send(b []byte) error {
	r.sent += int64(len(b))
	_, err := r.conn.Write(b)
	return err
}

// propagate sends rec to the replica as commands.
func (r *replica) propagate(t testing.TB, rec engine.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	b, err := r.w.Append(r.buf[:0], rec.Effects)
	r.buf = b
	if errors.Is(err, propagate.ErrVersion) || r.w.Modules {
		r.behind = true
		return
	}
	if err == nil && !r.behind {
		err = r.send(b)
	}
	if err != nil {
		t.Errorf("%s: %v", r.name, err)
	}
}

// awaitAck waits until the replica has acknowledged everything that was sent.
func (r *replica) awaitAck(t testing.TB) {
	r.mu.Lock()
	want := r.sent
	err := r.send([]byte("*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n"))
	r.mu.Unlock()
	require.NoError(t, err)
	late := time.After(testTimeout)
	for {
		select {
		case n, ok := <-r.acked:
			require.True(t, ok, "the replica %s disconnected: %s", r.name, r.logTail())
			if n >= want {
				return
			}
		case <-late:
			require.Fail(t, "timed out waiting for the replica's acknowledgment", "%s: %s", r.name, r.logTail())
		}
	}
}

func (r *replica) logTail() string {
	log, _ := os.ReadFile(r.log)
	return string(log[max(0, len(log)-2000):])
}

// clear empties the replica and resets r.behind, so that propagation resumes.
func (r *replica) clear(t testing.TB) {
	r.mu.Lock()
	defer r.mu.Unlock()
	words := "*1\r\n$8\r\nFLUSHALL\r\n"
	if r.w.Version >= propagate.Redis70 {
		words += "*2\r\n$8\r\nFUNCTION\r\n$5\r\nFLUSH\r\n"
	}
	require.NoError(t, r.send([]byte(words)))
	r.w.ResetDB()
	r.behind = false
}

func (r *replica) isBehind() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.behind
}
