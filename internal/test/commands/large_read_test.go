package commands

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/wire"
)

// TestLargeReadsUnlockTheirStripe checks, just after each command has written its reply, that another key of the stripe
// can be written and that the command's own key cannot.
func TestLargeReadsUnlockTheirStripe(t *testing.T) {
	ctx, e := t.Context(), engine.New(engine.Options{Stripes: 1})
	defer e.Close()
	table := command.NewTable(command.Defs())
	client := caller{eng: e}
	prepare := func(line string) prepared {
		row, _ := table.FindCalled(bytes.Fields([]byte(line)))
		p, ok := client.prepare(row, strings.Fields(line))
		require.True(t, ok)
		return p
	}
	run := func(line string) {
		_, err := client.run(ctx, prepare(line), 0)
		require.NoError(t, err)
	}
	for i := range 2100 {
		for _, format := range []string{"hset h %d v", "sadd s m%d", "zadd z 1 %d", "rpush l %d", "xadd x * f %d"} {
			run(fmt.Sprintf(format, i))
		}
	}
	run("rpush long a " + strings.Repeat("v", 1<<20))
	other := engine.StringKey("other")
	for _, line := range []string{
		"hgetall h", "hkeys h", "hvals h", "smembers s", "sunion s none", "sinter s s", "sdiff s none", "sintercard 1 s",
		"zrange z 0 -1", "zrangebyscore z 0 9", "zunion 2 z s", "lrange l 0 -1", "lrange long 0 -1", "xrange x - +",
	} {
		p := prepare(line)
		var replies []string
		var wroteOther, deletedOwn bool
		work := func(tx *engine.Tx) error {
			out := wire.Writer{Proto: 2}
			err := p.call.Run(tx, &out)
			if err == nil {
				replies = append(replies, string(out.Buf))
				_, wroteOther = e.SetFast(ctx, &other, []byte("v"), 0, 0)
				_, _, deletedOwn = e.DeleteFast(ctx, &p.keys[0])
			}
			return err
		}
		_, err := runner.Run(ctx, e, runner.Undo, p.keys, work) // as in EXEC, which keeps its locks
		require.NoError(t, err)
		require.False(t, wroteOther, line)

		_, err = runner.Run(ctx, e, p.row.Needs, p.keys, work)
		require.NoError(t, err)
		require.True(t, wroteOther && !deletedOwn, line)

		require.NoError(t, runner.Update(ctx, e, nil, runner.Options{}, func(ctx context.Context, s *runner.Session) error {
			return s.Run(ctx, p.row.Needs, p.keys, work)
		}))
		require.True(t, wroteOther && !deletedOwn, line)
		require.Len(t, replies, 3)
		require.Equal(t, 1, len(slices.Compact(replies)), line)
	}
}
