package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
)

// A keyWaitTest is a server with a list "k" of one element, a client that will wait for it, and an administrator.
type keyWaitTest struct {
	*testing.T
	s             *Server
	client, admin *peer
	conn          *conn // of client
}

func newKeyWaitTest(t *testing.T) *keyWaitTest {
	s, addr := start(t, Options{})
	k := &keyWaitTest{T: t, s: s, client: dial(t, addr), admin: dial(t, addr)}
	k.admin.do("RPUSH k job\r\nACL SETUSER worker on nopass ~* +@all", ":1\r\n+OK\r\n")
	k.client.do("AUTH worker x\r\nPING", "+OK\r\n+PONG\r\n")
	for _, c := range s.clients() {
		if c.currentUser().Name() == "worker" {
			k.conn = c
		}
	}
	return k
}

// whileWaiting sends lines during an Update of "k", and calls f once the client waits. The Update is then rolled back.
func (k *keyWaitTest) whileWaiting(lines string, f func()) {
	require.ErrorIs(k, inUpdate(k.s, []engine.Key{engine.KeyOf([]byte("k"))}, func() {
		k.client.send(lines + "\r\n")
		until(k, k.conn.waitsForKey)
		f()
	}), errUndone)
}

func (c *conn) waitsForKey() bool {
	s := c.keyWait.state.Load()
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cancel != nil
}

func (k *keyWaitTest) requireUnchanged() {
	k.admin.do("LLEN k\r\nDBSIZE", ":1\r\n:1\r\n")
}

func TestReadOnlyScriptsAndExecDoNotWaitForView(t *testing.T) {
	k := newKeyWaitTest(t)
	view, _ := k.s.eng.Lease(t.Context())
	defer view.End()
	require.NoError(t, view.Begin([]engine.Key{engine.StringKey("k")}, true))

	k.client.do("MULTI\r\nLLEN k\r\nDBSIZE\r\nEXEC", "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n:1\r\n")
	k.client.do(`EVAL_RO "return redis.call('LLEN', 'k')" 0`, ":1\r\n")

	// This script meets an expired key before it becomes slow, and then shares its keys with the View.
	tx := k.s.eng.LockAll()
	tx.SetActiveExpire(false)
	tx.Commit()
	k.admin.do("SET old 1 PX 1", "+OK\r\n")
	set := k.s.eng.Now()
	until(t, func() bool { return k.s.eng.Now() > set+1 })
	k.client.do(`EVAL_RO "local n = redis.call('EXISTS', 'old', 'k') for i = 1, 3e6 do end return n" 0`, ":1\r\n")
	require.EqualValues(t, 2, k.s.eng.Len(0), "expected the slow script to hide the expired key")

	_, err := view.Rollback()
	require.NoError(t, err)
}

var blockingLines = []string{"BLPOP k 0", "BLMOVE k other LEFT LEFT 0", "BLMPOP 0 2 other k LEFT", "XREAD BLOCK 0 STREAMS k $"}

func TestDisconnectEndsBlockingCommandThatWaitsForKey(t *testing.T) {
	for _, line := range blockingLines {
		k := newKeyWaitTest(t)
		k.whileWaiting(line, func() {
			k.client.send("SET later 1\r\n")
			require.NoError(t, k.client.CloseWrite())
			require.Empty(t, k.client.readUntilClosed(), line)
		})
		k.requireUnchanged()
	}
}

// TestCommandThatWaitsForKeyOutlivesDisconnect checks clients such as "echo SET k v | nc", which close at once.
func TestCommandThatWaitsForKeyOutlivesDisconnect(t *testing.T) {
	for line, want := range map[string]string{"RPUSH k 2": ":2\r\n", "XREAD STREAMS k 0": "-WRONGTYPE"} {
		k := newKeyWaitTest(t)
		k.whileWaiting(line, func() {
			require.NoError(t, k.client.CloseWrite())
			k.admin.do(fmt.Sprint("CLIENT UNBLOCK ", k.conn.id), ":0\r\n")
			k.client.requireNoReply(line)
		})
		k.client.want(want)
	}
}

func TestUnblockEndsBlockingCommandThatWaitsForKey(t *testing.T) {
	for mode, want := range map[string]string{"TIMEOUT": "*-1\r\n", "ERROR": "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n"} {
		k := newKeyWaitTest(t)
		for _, line := range blockingLines {
			k.whileWaiting(line, func() {
				unblock := fmt.Sprint("CLIENT UNBLOCK ", k.conn.id, " ", mode)
				k.admin.do(unblock+"\r\n"+unblock, ":1\r\n:0\r\n")
				k.client.do("PING", want+"+PONG\r\n")
			})
			k.requireUnchanged()
		}
	}
}

func TestKillEndsCommandThatWaitsForKey(t *testing.T) {
	for _, kill := range []string{"CLIENT KILL USER worker", "ACL DELUSER worker"} {
		for _, line := range []string{
			"LPOP k", "BLPOP k 0", "MULTI\r\nLPOP k\r\nEXEC", `EVAL "return redis.call('LPOP', KEYS[1])" 1 k`, "FLUSHALL", "WATCH k",
		} {
			k := newKeyWaitTest(t)
			k.whileWaiting(line+"\r\nSET later 1", func() {
				k.admin.do(kill, ":1\r\n")
				until(t, func() bool { return !k.conn.waitsForKey() })
			})
			until(t, k.conn.use.exempt.Load) // the connection has ended
			k.requireUnchanged()
		}
	}
}

func TestPermissionsAreCheckedAfterWaitForKey(t *testing.T) {
	k := newKeyWaitTest(t)
	k.whileWaiting("LPOP k", func() { k.admin.do("ACL SETUSER worker -lpop", "+OK\r\n") })
	k.client.want("-NOPERM")
	k.requireUnchanged()
}

func TestInputDuringWaitForKeyIsKept(t *testing.T) {
	for _, size := range []int{1, 2 * maxEarly} {
		k, text := newKeyWaitTest(t), strings.Repeat("x", size)
		k.whileWaiting("BLPOP k 0", func() {
			k.client.send(wireCommand("ECHO", text))
			k.client.requireNoReply("BLPOP must wait for the Update")
		})
		k.client.want(wireCommand("k", "job") + fmt.Sprintf("$%d\r\n%s\r\n", size, text))
		k.client.do("PING", "+PONG\r\n")
	}
}

// TestConfigSetInExecWhileLogStarts checks the lock order. Starting the log needs all keys, and must not wait for an
// EXEC that waits to change the configuration.
func TestConfigSetInExecWhileLogStarts(t *testing.T) {
	s, addr := startDurable(t, durable.Options{LogOff: true})
	starter, execer := dial(t, addr), dial(t, addr)
	execer.do("MULTI\r\nCONFIG SET timeout 0", "+OK\r\n+QUEUED\r\n")
	require.ErrorIs(t, inUpdate(s, []engine.Key{engine.KeyOf([]byte("k"))}, func() {
		starter.send("CONFIG SET appendonly yes\r\n")
		until(t, func() bool {
			free := s.configMu.TryLock()
			if free {
				s.configMu.Unlock()
			}
			return !free
		})
		execer.send("EXEC\r\n")
		execer.requireNoReply("EXEC must wait for the other CONFIG SET")
	}), errUndone)
	starter.want("+OK\r\n")
	execer.want("*1\r\n+OK\r\n")
}
