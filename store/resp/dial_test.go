package resp

import (
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// dialMemory returns a client that is connected by Dial.
func dialMemory(t *testing.T, srv *Server) *peer {
	t.Helper()
	nc, err := srv.Dial(t.Context(), "tcp", "ignored:6379")
	require.NoError(t, err)
	return newPeer(t, nc)
}

// requireReadTimeout checks that p receives nothing within a second, and that its deadline ends the wait.
func (p *peer) requireReadTimeout() {
	p.t.Helper()
	require.NoError(p.t, p.SetReadDeadline(time.Now().Add(time.Second)))
	_, err := p.r.Peek(1)
	require.ErrorIs(p.t, err, os.ErrDeadlineExceeded)
	require.NoError(p.t, p.SetReadDeadline(time.Time{}))
}

// sendAtOnce is like send, but also checks that no virtual time passes.
func (p *peer) sendAtOnce(s string) {
	p.t.Helper()
	start := time.Now()
	p.send(s)
	require.Zero(p.t, time.Since(start), "Write must not wait for %q", s)
}

// A funcHook calls itself for each command.
type funcHook func(Call)

func (funcHook) Connect(net.Addr) bool { return true }

func (h funcHook) Command(c Call) Verdict {
	h(c)
	return Verdict{}
}

func TestDialNeedsPasswordButNoTLS(t *testing.T) {
	own, _ := certificate(t, x509.ExtKeyUsageServerAuth)
	p := dialMemory(t, openEmpty(t, Options{Password: "secret", TLS: tlsConfig(own)}))
	p.do("GET k", "-NOAUTH Authentication required.\r\n")
	p.do("AUTH secret", "+OK\r\n")
	p.do("SET k v", "+OK\r\n")
	p.do("ACL SETUSER default -get", "+OK\r\n")
	p.do("GET k", "-NOPERM User default has no permissions to run the 'get' command\r\n")
}

// TestDialLongReply checks that a read whose reply is too long to be written inline is answered once.
func TestDialLongReply(t *testing.T) {
	p := dialMemory(t, openEmpty(t, Options{}))
	p.do("SETRANGE k 1999999 x", ":2000000\r\n")
	p.do("PING\r\nGET k\r\nPING", "+PONG\r\n$2000000\r\n"+strings.Repeat("\x00", 1999999)+"x\r\n+PONG\r\n")
	require.Regexp(t, "^calls=1,", p.info("cmdstat_get"))
	require.Equal(t, "2", p.info("keyspace_hits"), "the inline attempt counts too")
}

func TestDialErrors(t *testing.T) {
	srv := openEmpty(t, Options{MaxClients: 1})
	first := dialMemory(t, srv)
	dialMemory(t, srv).do("PING", "-ERR max number of clients reached\r\n")

	require.NoError(t, srv.Close())
	require.Empty(t, first.readUntilClosed())
	_, err := srv.Dial(t.Context(), "", "")
	require.ErrorIs(t, err, ErrServerClosed)

	s := store.New(store.Options{})
	defer func() { require.NoError(t, s.Close()) }()
	_, err = NewServer(s, Options{MaxClients: -1}).Dial(t.Context(), "", "")
	require.ErrorContains(t, err, "MaxClients")
}

func TestDialIgnoresTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := dialMemory(t, openEmpty(t, Options{Timeout: time.Second}))
		p.do("SET k "+strings.Repeat("x", 50_000), "+OK\r\n")
		time.Sleep(time.Minute)

		// Nor does the timeout apply while the server waits for the client to read.
		p.send(strings.Repeat("GET k\r\n", 100) + "QUIT\r\n")
		time.Sleep(time.Minute)
		require.True(t, strings.HasSuffix(p.readUntilClosed(), "x\r\n+OK\r\n"))
	})
}

// TestDialWriteDoesNotWait checks that the client's deadline can interrupt each kind of wait, and that the command then
// runs exactly once, in order.
func TestDialWriteDoesNotWait(t *testing.T) {
	waits := map[string]func(t *testing.T, s *store.Store, other *peer) (release func()){
		"reserved key": func(t *testing.T, s *store.Store, _ *peer) func() {
			released := make(chan struct{})
			go func() {
				_ = s.Update(t.Context(), func(context.Context, *store.Tx) error {
					<-released
					return nil
				}, "n", "list")
			}()
			synctest.Wait()
			return func() { close(released) }
		},
		"pause": func(_ *testing.T, _ *store.Store, other *peer) func() {
			other.do("CLIENT PAUSE 60000 WRITE", "+OK\r\n")
			return func() { other.do("CLIENT UNPAUSE", "+OK\r\n") }
		},
	}
	commands := map[string]string{"INCR n": ":1\r\n", "LTRIM list 0 1": "+OK\r\n"}
	for name, begin := range waits {
		for command, reply := range commands {
			t.Run(name+"/"+command, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := store.New(store.Options{})
					srv := open(t, s, Options{})
					p := dialMemory(t, srv)
					release := begin(t, s, dialMemory(t, srv))
					p.sendAtOnce(command + "\r\nECHO after\r\n")
					p.requireReadTimeout()
					release()
					p.want(reply + "$5\r\nafter\r\n")
					name, _, _ := strings.Cut(strings.ToLower(command), " ")
					require.Regexp(t, "^calls=1,.*rejected_calls=0,failed_calls=0$", p.info("cmdstat_"+name))
				})
			})
		}
	}
}

// TestDialDiscardsCommandAfterTimeout checks that a client's retries do not all run once the key is free.
func TestDialDiscardsCommandAfterTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := store.New(store.Options{})
		srv := open(t, s, Options{})
		require.NoError(t, s.Update(t.Context(), func(context.Context, *store.Tx) error {
			impatient := dialMemory(t, srv)
			impatient.send("INCR n\r\n")
			impatient.requireReadTimeout()
			require.NoError(t, impatient.Close())

			// This one does not want a reply.
			oneWay := dialMemory(t, srv)
			oneWay.send("INCRBY n 10\r\n")
			return oneWay.Close()
		}, "n"))
		synctest.Wait()
		dialMemory(t, srv).do("GET n", "$2\r\n10\r\n")
	})
}

// A slowLog takes a minute for each fsync.
type slowLog struct{ persist.MemoryLog }

func (l *slowLog) Sync() error {
	time.Sleep(time.Minute)
	return l.MemoryLog.Sync()
}

func TestDialWriteDoesNotWaitForDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := store.Durability{Snapshots: new(persist.MemorySnapshots), Log: new(slowLog), Sync: store.SyncAlways}
		s, err := store.OpenBackend(t.Context(), store.Options{Durability: d})
		require.NoError(t, err)
		srv := open(t, s, Options{})
		writer := dialMemory(t, srv)
		writer.sendAtOnce("SET k v\r\n")
		writer.requireReadTimeout()
		reader := dialMemory(t, srv)
		reader.sendAtOnce("GET k\r\n")
		reader.requireReadTimeout()
		writer.want("+OK\r\n")
		reader.want("$1\r\nv\r\n")
	})
}

// TestDialWriteDoesNotWaitForWholeStore checks that SET does not wait inline for the locks of DEBUG SLEEP.
func TestDialWriteDoesNotWaitForWholeStore(t *testing.T) {
	s := store.New(store.Options{})
	srv := open(t, s, Options{Debug: true})
	p := dialMemory(t, srv)
	dialMemory(t, srv).send("DEBUG SLEEP 180\r\n")
	until(t, func() bool {
		if !bridge.Engine(s).BeginQuick() {
			return true
		}
		bridge.Engine(s).EndQuick()
		return false
	})
	until(t, func() bool { // DEBUG SLEEP may not have its locks yet
		p.send("SET k v\r\n")
		require.NoError(t, p.SetReadDeadline(time.Now().Add(10*time.Millisecond)))
		_, err := p.r.ReadString('\n')
		return err != nil
	})
}

func TestDialDoesNotCallHookInline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := dialMemory(t, openEmpty(t, Options{Hook: funcHook(func(Call) { time.Sleep(time.Minute) })}))
		for _, command := range []string{"GET k", "GET", "NOSUCH"} {
			p.sendAtOnce(command + "\r\n")
			p.requireReadTimeout()
			_, err := p.r.ReadString('\n')
			require.NoError(t, err)
		}

		// A subscription's write does wait for the hook, but only until its deadline, or for a second.
		start := time.Now()
		require.NoError(t, p.SetWriteDeadline(start.Add(time.Millisecond)))
		p.send("SUBSCRIBE a\r\n")
		require.Equal(t, time.Millisecond, time.Since(start))
		require.NoError(t, p.SetWriteDeadline(time.Time{}))
		p.send("SUBSCRIBE b\r\n")
		require.Equal(t, time.Second+time.Millisecond, time.Since(start))
		time.Sleep(2 * time.Minute)
	})
}

// TestDialOrdersConnections checks that a subscription, its end and a disconnect take effect before the next command
// on another connection, although the client has not waited for a reply.
func TestDialOrdersConnections(t *testing.T) {
	for name, hook := range map[string]Hook{"inline": nil, "hook": idleHook{}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := store.New(store.Options{})
				srv := open(t, s, Options{Hook: hook})
				p := dialMemory(t, srv)
				topic := types.NewTopic[string](s, "c")
				requireReceivers := func(want int64) {
					t.Helper()
					n, err := topic.Publish(t.Context(), "m")
					require.NoError(t, err)
					require.EqualValues(t, want, n)
				}
				for i := range 50 {
					subscriber := dialMemory(t, srv)
					subscriber.do("CLIENT SETNAME s", "+OK\r\n") // the connection may not be idle yet
					subscriber.sendAtOnce("SUBSCRIBE c\r\n")
					requireReceivers(1)
					subscriber.sendAtOnce("UNSUBSCRIBE\r\n")
					requireReceivers(0)
					subscriber.sendAtOnce("PSUBSCRIBE c*\r\n")
					requireReceivers(1)
					require.NoError(t, subscriber.Close())
					requireReceivers(0)

					blocked := dialMemory(t, srv)
					blocked.sendAtOnce("BLPOP list 0\r\n")
					if hook != nil || i%2 == 0 { // otherwise BLPOP may not have begun
						synctest.Wait()
					}
					require.NoError(t, blocked.Close())
					p.do("RPUSH list v\r\nLPOP list", ":1\r\n$1\r\nv\r\n")
				}
			})
		})
	}
}

// TestDialSplitWrites sends the same commands in pieces of every length.
func TestDialSplitWrites(t *testing.T) {
	const input = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$2\r\n41\r\nINCR k\r\nDBSIZE\r\n*2\r\n$3\r\nGET\r\n$1\r\nk\r\n*1\r\nx\r\n"
	const output = "+OK\r\n:42\r\n:1\r\n$2\r\n42\r\n-ERR Protocol error: expected '$', got 'x'\r\n"
	srv := openEmpty(t, Options{})
	for size := 1; size <= len(input); size++ {
		p := dialMemory(t, srv)
		for at := 0; at < len(input); at += size {
			p.send(input[at:min(at+size, len(input))])
		}
		require.Equal(t, output, p.readUntilClosed(), "in pieces of %d bytes", size)
	}
}

// TestDialPipelineObeysLimits writes pipelines without reading their replies.
func TestDialPipelineObeysLimits(t *testing.T) {
	value := strings.Repeat("x", 1000)
	reply := fmt.Sprintf("$%d\r\n%s\r\n", len(value), value)
	chunk := strings.Repeat("GET k\r\n", 1000)
	flood := func(p *peer, chunks int) error {
		p.do("SET k "+value, "+OK\r\n")
		for range chunks {
			if _, err := io.WriteString(p, chunk); err != nil {
				return err
			}
		}
		return nil
	}

	synctest.Test(t, func(t *testing.T) {
		srv := openEmpty(t, Options{MaxQuery: 1 << 20})
		p := dialMemory(t, srv)
		require.NoError(t, flood(p, 50))
		synctest.Wait()
		require.Regexp(t, `^calls=\d{4},`, dialMemory(t, srv).info("cmdstat_get"), "backpressure must stop the commands")
		n, err := io.CopyN(io.Discard, p.r, int64(50*1000*len(reply)))
		require.NoError(t, err, "after %d bytes", n)
		p.do("PING", "+PONG\r\n")

		// The server closes the connection once it has sent the replies, and meanwhile the client's writes block.
		require.NoError(t, p.SetDeadline(time.Now().Add(time.Minute)))
		require.Error(t, flood(p, 1000), "the unread commands exceed MaxQuery")
		require.Error(t, flood(dialMemory(t, openEmpty(t, Options{OutputHard: 1 << 20})), 1000))
	})
}

// TestDialUnderLoad changes the reasons to wait while commands run inline, which -tags invariants checks.
func TestDialUnderLoad(t *testing.T) {
	d := store.Durability{Snapshots: new(persist.MemorySnapshots), Log: new(persist.MemoryLog)}
	s, err := store.OpenBackend(t.Context(), store.Options{Durability: d})
	require.NoError(t, err)
	srv := open(t, s, Options{})
	var acknowledged atomic.Int64
	var clients sync.WaitGroup
	for range 4 {
		p := dialMemory(t, srv)
		clients.Go(func() {
			for {
				_, _ = io.WriteString(p, "INCR n\r\n") // the read fails too
				if line, err := p.r.ReadString('\n'); err != nil || line[0] != ':' {
					return
				}
				acknowledged.Add(1)
			}
		})
	}
	admin := dialMemory(t, srv)
	for range 20 {
		admin.do("CONFIG SET appendfsync always\r\nCONFIG SET appendfsync no", "+OK\r\n+OK\r\n")
	}
	require.NoError(t, srv.Shutdown(t.Context()))
	clients.Wait()
	n, _, err := types.NewCounter(s, "n").Get(t.Context())
	require.NoError(t, err)
	require.Equal(t, acknowledged.Load(), n)
	require.Zero(t, s.Stats().Panics)
}

func TestDialShutdownSendsReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		srv := openEmpty(t, Options{})
		idle := dialMemory(t, srv)
		idle.send("INCR n\r\n")
		blocked := dialMemory(t, srv)
		blocked.send("BLPOP list 0\r\n")
		synctest.Wait()
		require.NoError(t, srv.Shutdown(t.Context()))
		require.Equal(t, ":1\r\n", idle.readUntilClosed())
		blocked.readUntilClosed()
	})
}
