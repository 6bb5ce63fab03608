package command_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/internal/wire"
)

// frozenClock always returns the same time.
type frozenClock struct{ *leapClock }

func (frozenClock) Now() time.Time { return time.Unix(1e9, 0) }

// TestFastPathsMatchOps runs random commands on two engines and compares the results. One engine uses the fast path
// where possible; the other always uses a transaction.
func TestFastPathsMatchOps(t *testing.T) {
	testenv.Sequential(t)
	clock := frozenClock{newLeapClock()}
	quick := caller{eng: engine.New(engine.Options{Clock: clock, Seed: 1})}
	plain := caller{eng: engine.New(engine.Options{Clock: clock, Seed: 1})}
	defer quick.eng.Close()
	defer plain.eng.Close()
	for _, e := range []*engine.Engine{quick.eng, plain.eng} {
		e.Configure(func(c *engine.Config) { // so that encodings change
			l := &c.Limits
			l.List.Size, l.Hash.Packed, l.Set.Packed, l.HyperLogLog = 4, 4, 4, 30
		})
	}
	l, quickly := commandGen{Rand: rand.New(rand.NewPCG(1, 2))}, map[string]int{}
	rows := command.NewTable(command.Defs()).All()
	rows = slices.DeleteFunc(rows, func(row *command.Named) bool {
		m := row.Meta()
		return !slices.Contains([]string{"del", "setbit", "pfadd", "pfcount", "xadd", "xack", "xgroup|create", "xreadgroup"}, m.Name) &&
			(m.Flags.Has(command.Blocking) || !slices.Contains([]string{"string", "list", "hash", "set", "sorted_set"}, m.Group))
	})
	for _, row := range rows {
		if m := row.Meta(); m.Name == "setbit" || m.Group == "stream" { // few of their random calls change data
			rows = append(rows, slices.Repeat([]*command.Named{row}, 10)...)
		}
	}
	for n := range 150_000 {
		if n%5000 == 0 {
			for _, e := range []*engine.Engine{quick.eng, plain.eng} {
				e.Configure(func(c *engine.Config) { c.Limits.Set.Intset = n / 5000 % 4 })
			}
		}
		line := l.make(pick(&l, rows))
		a, ok := quick.prepare(l.row, line)
		if !ok {
			continue
		}
		b, _ := plain.prepare(l.row, line)
		want, wantErr := plain.run(t.Context(), b, 0)
		out := wire.Writer{Proto: 2}
		if _, ok := a.call.RunFast(t.Context(), quick.eng, 0, &out); ok {
			require.NoError(t, wantErr, line)
			require.Equal(t, want, string(out.Buf), line)
			require.Equal(t, encoding(t, plain.eng, b.keys[0]), encoding(t, quick.eng, b.keys[0]), line)
			quickly[l.row.Meta().Name]++
			continue
		}
		require.Empty(t, out.Buf)
		got, err := quick.run(t.Context(), a, 0)
		require.Equal(t, wantErr, err, line)
		require.Equal(t, want, got, line)
	}
	require.Equal(t, plain.eng.Position(), quick.eng.Position())
	require.Equal(t, plain.eng.Stats(), quick.eng.Stats())
	require.Equal(t, plain.eng.Memory(), quick.eng.Memory())
	require.Equal(t, digestOf(t, plain.eng), digestOf(t, quick.eng))
	if invariants.Enabled {
		return // this build always takes a Tx
	}
	for _, name := range []string{"lpush", "rpush", "lpop", "rpop", "hset", "hget", "hdel", "hincrby", "sadd", "srem", "sismember", "zrem", "zincrby", "del",
		"setbit", "pfadd", "xadd", "xack"} {
		require.Greater(t, quickly[name], 20, name)
	}
}

// encoding returns the encoding of k, or "" if the key does not exist.
func encoding(t *testing.T, e *engine.Engine, k engine.Key) string {
	tx := e.BeginKey(k)
	defer tx.Commit()
	ent, err := tx.LookupNoEffects(k)
	require.NoError(t, err)
	if ent == nil {
		return ""
	}
	return ent.Encoding()
}

func digestOf(t *testing.T, e *engine.Engine) engine.Digest {
	d, err := e.Digest(t.Context())
	require.NoError(t, err)
	return d
}
