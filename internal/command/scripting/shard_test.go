package scripting_test

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/internal/test/testenv"
)

// A leader is a node that leads one shard, the journal of its fork, and a client of its server.
type leader struct {
	sharding.Node
	engine.Journal
	t       *testing.T
	fork    *engine.Engine
	view    sharding.View
	clock   hookClock
	records atomic.Int64
	aborted atomic.Bool
	conn    net.Conn
	in      *bufio.Reader
}

func startLeader(t *testing.T) *leader {
	l, front := &leader{t: t}, engine.New(engine.Options{Databases: 1})
	l.fork = front.Fork(&l.clock)
	l.Journal = l.fork.Tap(func(engine.Record) { l.records.Add(1) })
	l.fork.Lead(l, nil, nil, nil)
	l.view = sharding.View{Shards: []sharding.Route{{Fork: l.fork}}, Nodes: []hashslot.Node{{Primary: hashslot.None}}}
	srv := server.NewSharded(front, l, server.Options{})
	require.NoError(t, srv.Start(nil))
	client, peer := net.Pipe()
	srv.ServePeer(peer)
	l.conn, l.in = client, bufio.NewReader(client)
	require.NoError(t, client.SetDeadline(time.Now().Add(testenv.HangTimeout)))
	t.Cleanup(func() {
		_ = client.Close()
		require.NoError(t, srv.Close())
		l.fork.Close()
		front.Close()
	})
	return l
}

func (l *leader) View() *sharding.View  { return &l.view }
func (*leader) Copy(int) *engine.Engine { return nil }

func (l *leader) AwaitCommit(context.Context, engine.CommitPoint) error {
	if l.aborted.Load() {
		return engine.ErrNotLeader
	}
	return nil
}

// send sends inline commands, one per line, and discards the replies to all but the last.
func (l *leader) send(commands string) {
	for i, line := range strings.Split(commands, "\n") {
		if i > 0 {
			l.reply()
		}
		_, err := fmt.Fprint(l.conn, line, "\r\n")
		require.NoError(l.t, err)
	}
}

// reply returns the next line of output that is not the header of an array or a string.
func (l *leader) reply() string {
	for {
		line, err := l.in.ReadString('\n')
		require.NoError(l.t, err)
		if line[0] != '*' && line[0] != '$' {
			return strings.TrimSpace(line)
		}
	}
}

func (l *leader) do(commands string) string {
	l.send(commands)
	return l.reply()
}

// A hookClock calls a function when it is next read.
type hookClock struct {
	clocks.System
	hook atomic.Pointer[func()]
}

func (c *hookClock) Now() time.Time {
	if f := c.hook.Swap(nil); f != nil {
		(*f)()
	}
	return time.Now()
}

func TestClosingForkStopsBusyScript(t *testing.T) {
	const loop = `while true do pcall(function() while true do end end) end`
	const write = `EVAL "redis.call('SET','k',1) ` + loop + `" 1 k`
	const load = `FUNCTION LOAD "#!lua name=l\nredis.register_function('f', function() ` + loop + ` end)"`
	for _, commands := range []string{write, `EVAL_RO "` + loop + `" 1 k`, "MULTI\nSET a 1\n" + write + "\nEXEC", load + "\nFCALL f 1 k"} {
		for _, aborted := range []bool{false} {
			l := startLeader(t)
			require.Equal(t, "+OK", l.do("CONFIG SET busy-reply-threshold 1"))
			l.send(commands)
			require.Eventually(t, l.fork.ScriptBusy, testenv.HangTimeout, time.Millisecond)
			records := l.records.Load()
			l.aborted.Store(aborted)
			l.fork.Close()
			require.Contains(t, l.reply(), scripting.ErrStopped.Error(), commands)
			require.False(t, l.fork.ScriptBusy())
			require.Equal(t, "+PONG", l.do("PING"))
			require.Equal(t, records, l.records.Load())
			require.Zero(t, l.fork.Len(0))
		}
	}
}

func TestClosingForkLetsOnlyShortScriptsFinish(t *testing.T) {
	for iterations, want := range map[string]int64{"1e5": 1, "math.huge": 0} {
		synctest.Test(t, func(t *testing.T) {
			l := startLeader(t)
			closeFork := func() { go l.fork.Close(); <-l.fork.Done() }
			l.clock.hook.Store(&closeFork)
			reply := l.do(`EVAL "redis.call('SETEX','a',99,1) for i=1,` + iterations + ` do end return redis.call('INCR','b')" 2 a b`)
			require.True(t, l.fork.Closed())
			require.Equal(t, want == 1, reply == ":1", reply)
			require.Equal(t, want, l.records.Load())
			require.Equal(t, 2*want, l.fork.Len(0))
		})
	}
}

func TestCommandsCannotBypassFeatureLevel(t *testing.T) {
	t.Cleanup(effect.OverrideLevel(effect.ListInsert, effect.Stream, 2))
	payload := startLeader(t).do("XADD s 1 f v\n" +
		`EVAL "return (redis.call('DUMP','s'):gsub('.', function(c) return ('\\\\x%02x'):format(c:byte()) end))" 1 s`)
	for _, direct := range []string{"LINSERT list BEFORE a b", "XADD s 1 f v", `RESTORE list 0 "` + payload + `" REPLACE`} {
		for _, format := range []string{"%s", "MULTI\n%s\nEXEC", `EVAL "return redis.call(unpack(ARGV))" 0 %s`} {
			l, commands := startLeader(t), fmt.Sprintf(format, direct)
			require.True(t, l.fork.LimitFeatureLevel(1))
			l.do("RPUSH list a")
			require.ErrorIs(t, command.ParseError(l.do(commands)[1:]), engine.ErrFeatureLevel, commands)
			require.Equal(t, ":1", l.do("LLEN list"))
			require.EqualValues(t, 1, l.fork.Len(0))
			require.EqualValues(t, 1, l.records.Load())

			require.True(t, l.fork.LimitFeatureLevel(2))
			l.do(commands)
			require.Equal(t, 2, l.fork.FeatureLevel())
			require.EqualValues(t, 2, l.records.Load())
		}
	}
}

func TestCommandsWithoutEffectsKeepFeatureLevel(t *testing.T) {
	payload := startLeader(t).do("JSON.SET j $ 1\n" +
		`EVAL "return (redis.call('DUMP','j'):gsub('.', function(c) return ('\\\\x%02x'):format(c:byte()) end))" 1 j`)
	for _, direct := range []string{
		"XADD full IDMP p i * f v", "XADD none NOMKSTREAM IDMP p i * f v", "XCFGSET none IDMP-DURATION 5",
		"XNACK full g FAIL IDS 1 1-1", "JSON.SET j $ 1 XX", "JSON.SET j $.a 1", "JSON.DEL j", "JSON.MSET j $ 1 full $ 1",
		"BF.INSERT b NOCREATE ITEMS a", `RESTORE full 0 "` + payload + `"`, `RESTORE j 1 "` + payload + `" ABSTTL`,
	} {
		for _, format := range []string{"%s", "MULTI\n%s\nEXEC", `EVAL "return redis.call(unpack(ARGV))" 0 %s`} {
			l := startLeader(t)
			l.do("XADD full 18446744073709551615-18446744073709551615 f v\nXGROUP CREATE full g 0")
			commands := fmt.Sprintf(format, direct)
			l.send(commands)
			_, err := l.in.ReadString('\n') // reply would skip a null
			require.NoError(t, err)
			l.in.Reset(l.conn)
			require.EqualValues(t, 2, l.records.Load(), commands)
			require.Equal(t, 1, l.fork.FeatureLevel(), commands)

			require.True(t, l.fork.LimitFeatureLevel(1))
			refusal := l.do(fmt.Sprintf(format, "XCFGSET full IDMP-DURATION 5"))
			require.ErrorIs(t, command.ParseError(refusal[1:]), engine.ErrFeatureLevel, commands)
		}
	}
}
