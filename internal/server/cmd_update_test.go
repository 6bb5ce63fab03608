package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// seedCommands maps a command group to a command that creates a key of its type. The key has one element, so that
// random picks are deterministic.
var seedCommands = map[string][]string{
	"list": {"RPUSH", "", "1"}, "set": {"SADD", "", "1"}, "sorted-set": {"ZADD", "", "1", "1"}, "hash": {"HSET", "", "f", "1"},
}

// caller is a client that calls one data command in its own database.
type caller struct {
	*peer
	conn   *conn
	name   string
	line   string // followed by a SET of the key "done" if the command writes
	writes bool
	keys   []engine.Key
}

// callers returns a caller for each data command, and creates the command's keys.
func callers(t *testing.T, s *Server, addr string) (all []*caller) {
	db := 20 // above the databases that the test scripts use
	for name, lines := range dataCommands(t, s.table) {
		info := s.table.Find(name).Meta()
		c := &caller{peer: dial(t, addr), name: name, line: wireCommand(lines[0].words...), writes: info.Flags.Has(command.Write)}
		c.do(fmt.Sprint("SELECT ", db), "+OK\r\n")
		for _, k := range lines[0].keys {
			words := slices.Clone(seedCommands[info.Group])
			if words == nil {
				words = []string{"SET", "", "1"}
			}
			words[1] = string(k.B)
			c.ask(strings.TrimSuffix(wireCommand(words...), "\r\n"))
			c.keys = append(c.keys, k.In(db))
		}
		if c.writes {
			c.do("SET done 0", "+OK\r\n")
			c.line += wireCommand("SET", "done", "1")
			c.keys = append(c.keys, engine.KeyOf([]byte("done")).In(db))
		}
		c.conn = s.clients()[len(all)]
		db++
		all = append(all, c)
	}
	return all
}

var errUndone = errors.New("undone")

// inUpdate calls f inside an Update transaction that has set every key to "2". The transaction is then rolled back.
func inUpdate(s *Server, keys []engine.Key, f func()) error {
	return runner.Update(context.Background(), s.eng, keys, runner.Options{}, func(ctx context.Context, in *runner.Session) error {
		for _, k := range keys {
			if err := in.RunKey(ctx, runner.Writes, &k, func(tx *engine.Tx) error { return tx.PutString(k, []byte("2"), 0) }); err != nil {
				return err
			}
		}
		f()
		return errUndone
	})
}

// answered reports whether a reply has arrived.
func (c *caller) answered() bool {
	require.NoError(c.t, c.SetReadDeadline(time.Now().Add(time.Millisecond)))
	_, err := c.r.Peek(1)
	require.NoError(c.t, c.SetReadDeadline(time.Now().Add(testTimeout)))
	return err == nil
}

// TestEveryCommandWhileAnUpdateIsOpen checks that a command on keys that an Update has locked either waits or
// returns the previous data. Afterwards its write must be applied, or it must report that the store is closed.
func TestEveryCommandWhileAnUpdateIsOpen(t *testing.T) {
	e := engine.New(engine.Options{Databases: 400})
	t.Cleanup(e.Close)
	s, addr := startOn(t, e, nil, Options{})
	var reads, writes, flush []*caller
	var keys []engine.Key
	was := map[string]string{}
	for _, c := range callers(t, s, addr) {
		keys = append(keys, c.keys...)
		switch {
		case c.name == "flushall": // it would delete the other callers' writes
			flush = append(flush, c)
		case c.name == "object|idletime": // its result changes with time
		case c.writes:
			writes = append(writes, c)
		default:
			reads = append(reads, c)
			c.send(c.line)
			was[c.name] = c.read()
		}
	}
	call := func(callers []*caller, then func(), end error) {
		for _, c := range callers {
			c.do("PING", "+PONG\r\n")
		}
		require.ErrorIs(t, inUpdate(s, keys, func() {
			for _, c := range callers {
				c.send(c.line)
			}
			until(t, func() bool { // wait until every command has started
				return !slices.ContainsFunc(callers, func(c *caller) bool { return c.conn.cmd.Load() == int32(s.pingID)+1 })
			})
			for _, c := range callers {
				assert.False(t, c.writes && c.answered(), "%s must wait for the open Update", c.name)
			}
			then()
		}), end)
	}
	call(reads, func() {}, errUndone)
	for _, c := range reads {
		assert.Equal(t, was[c.name], c.read(), c.name)
	}
	for _, callers := range [][]*caller{writes, flush} {
		call(callers, func() {}, errUndone)
		for _, c := range callers {
			c.read()
			c.want("+OK\r\n")
			assert.Equal(t, `"1"`, c.ask("GET done"), c.name)
		}
	}

	call(append(writes, reads...), e.Close, engine.ErrClosed)
	for _, c := range writes {
		require.Equal(t, closedError, c.read(), c.name)
		require.Equal(t, closedError, c.read(), c.name)
	}
	for _, c := range reads {
		if reply := c.read(); reply != closedError {
			require.Equal(t, was[c.name], reply, c.name)
		}
	}
}

func TestCommandsWithoutKeysDoNotWaitForUpdate(t *testing.T) {
	s, addr := start(t, Options{})
	admin, blocked := dial(t, addr), dial(t, addr)
	id := func(p *peer) string { return strings.TrimPrefix(p.ask("CLIENT ID"), ":") }
	blockedID := id(blocked)
	blocked.send("BLPOP list 0\r\n")
	until(t, s.eng.HasWaiters)
	require.ErrorIs(t, inUpdate(s, []engine.Key{engine.KeyOf([]byte("k"))}, func() {
		for _, mode := range []string{"OPTOUT", "BCAST"} {
			require.NoError(t, dial3(t, addr, mode).Close())
			until(t, func() bool { return s.eng.TrackStats().Clients == 0 })
		}
		admin.do("CLIENT UNBLOCK "+blockedID, ":1\r\n")
		blocked.want("*-1\r\n")
		admin.do("ACL SETUSER guest on nopass", "+OK\r\n")
		blocked.do("AUTH guest x", "+OK\r\n")
		admin.do("ACL DELUSER guest", ":1\r\n")
		admin.do("CLIENT KILL ID "+id(dial(t, addr)), ":1\r\n")
		admin.do("CONFIG RESETSTAT", "+OK\r\n")
		require.Contains(t, admin.ask("MEMORY STATS"), `"keys.count" :0`)
	}), errUndone)
}

// TestTrackingStartedDuringUpdate checks that a client cannot cache the value that an open Update is replacing.
func TestTrackingStartedDuringUpdate(t *testing.T) {
	for _, mode := range []string{"OPTOUT", "BCAST"} {
		s, addr := start(t, Options{})
		writer := dial(t, addr)
		writer.do("SET k old", "+OK\r\n")
		k := engine.KeyOf([]byte("k"))
		var reader *peer
		require.NoError(t, runner.Update(t.Context(), s.eng, []engine.Key{k}, runner.Options{}, func(ctx context.Context, in *runner.Session) error {
			err := in.RunKey(ctx, runner.Writes, &k, func(tx *engine.Tx) error { return tx.PutString(k, []byte("new"), 0) })
			reader = dial3(t, addr, mode)
			reader.send("GET k\r\n")
			reader.requireNoReply("GET must wait for the Update")
			return err
		}))
		reader.want("$3\r\nnew\r\n")
		writer.do("DEL k", ":1\r\n")
		reader.want(">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n")
	}
}
