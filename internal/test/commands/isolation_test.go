package commands

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/internal/wire"
)

// frozenClock always returns the same time.
type frozenClock struct{ *leapClock }

func (frozenClock) Now() time.Time { return time.Unix(1e9, 0) }

// TestSnapshotAndForkIsolation runs random commands during a snapshot, in the parent of a fork, and in the fork,
// and checks that the other side sees none of the changes.
func TestSnapshotAndForkIsolation(t *testing.T) {
	testenv.Sequential(t)
	for _, group := range []string{"stream", "bitmap", "hyperloglog", "geo", "json", "bf"} {
		t.Run(group, func(t *testing.T) {
			clock, l := frozenClock{newLeapClock()}, commandGen{Rand: rand.New(rand.NewPCG(1, 2))}
			rows := weightedDefs(func(m *command.Info) bool { return m.Group == group && m.Flags.Has(command.Write) })
			for range testenv.Short(30, 6) {
				e := engine.New(engine.Options{Clock: clock, Stripes: 2})
				e.Configure(func(c *engine.Config) { c.Limits.HyperLogLog, c.Limits.Stream.Entries = 30, 3 })
				l.change(t, e, rows)

				was := digestOf(t, e)
				cut, err := e.TrySnapshot()
				require.NoError(t, err)
				l.change(t, e, rows)
				got, err := cut.Digest(t.Context())
				require.NoError(t, err)
				cut.Close()
				require.Equal(t, was, got, "later writes must not change the snapshot")

				was = digestOf(t, e)
				fork := e.Fork(clock)
				l.change(t, e, rows)
				require.Equal(t, was, digestOf(t, fork), "writes to the original must not change the fork")
				was = digestOf(t, e)
				l.change(t, fork, rows)
				require.Equal(t, was, digestOf(t, e), "writes to the fork must not change the original")
				fork.Close()
				e.Close()
			}
		})
	}
}

// change runs random commands from rows on e. Like a server, it uses the fast path where possible.
func (l *commandGen) change(t *testing.T, e *engine.Engine, rows []*command.Named) {
	c := caller{eng: e}
	for range 1 + l.IntN(200) {
		row := pick(l, rows)
		p, ok := c.prepare(row, l.make(row))
		if !ok {
			continue
		}
		if _, ok := p.call.RunFast(t.Context(), e, 0, &wire.Writer{Proto: 2}); !ok {
			_, _ = c.run(t.Context(), p, 0)
		}
	}
}
