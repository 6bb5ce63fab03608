package commands

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/event"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/internal/wire"
)

// An observed is an engine together with the records and events that it has produced since the last call of take.
type observed struct {
	caller
	seen []string
	stop func()
}

func newObserved(logging bool) *observed {
	o := &observed{caller: caller{eng: engine.New(engine.Options{Seed: 1})}, stop: func() {}}
	o.eng.Configure(func(c *engine.Config) { // so that encodings change
		l := &c.Limits
		l.List.Size, l.Hash.Packed, l.Set.Packed, l.HyperLogLog = 4, 4, 4, 30
	})
	if logging {
		o.eng.Attach(o.eng.Tap(func(r engine.Record) { o.seen = append(o.seen, fmt.Sprintf("%d %q", r.Seq, r.Effects)) }))
	}
	return o
}

// listen replaces the engine's listener with one for the events that f selects.
func (o *observed) listen(t *testing.T, f *engine.EventFilter) {
	o.stop()
	stop, err := o.eng.Listen(t.Context(), f, func(events []engine.Event) {
		for _, e := range events {
			o.seen = append(o.seen, e.Name.String()+" "+e.Key)
		}
	})
	require.NoError(t, err)
	o.stop = stop
}

func (o *observed) take() (seen []string) {
	seen, o.seen = o.seen, nil
	return seen
}

// randomFilter returns a filter for a few events, which often include those that accompany other events.
func randomFilter(l *commandGen) *engine.EventFilter {
	f := &engine.EventFilter{Pattern: []byte(pick(l, []string{"*", "*", "*[a-m0-4]"}))}
	f.Names[pick(l, []event.Name{event.New, event.Del, event.Expire, event.Expired})] = true
	for range 8 {
		f.Names[1+l.IntN(int(event.Last))] = true
	}
	return f
}

// fastPathRows returns the commands that have a fast path, and others that change the same keys.
func fastPathRows() []*command.Named {
	rows := slices.DeleteFunc(command.NewTable(command.Defs()).All(), func(row *command.Named) bool {
		m := row.Meta()
		return !slices.Contains([]string{"del", "expire", "pexpire", "setbit", "pfadd", "pfcount", "xadd", "xack", "xgroup|create", "xreadgroup"}, m.Name) &&
			(m.Flags.Has(command.Blocking) || !slices.Contains([]string{"string", "list", "hash", "set", "sorted_set"}, m.Group))
	})
	for _, row := range rows {
		if m := row.Meta(); m.Name == "setbit" || m.Name == "set" || m.Group == "stream" { // few of their random calls change data
			rows = append(rows, slices.Repeat([]*command.Named{row}, 10)...)
		}
	}
	return rows
}

// TestFastPathsMatchOps runs random commands on two engines and compares the replies, the data, the log records and
// the events. One engine uses the fast path where possible; the other always uses a transaction.
func TestFastPathsMatchOps(t *testing.T) {
	testenv.Sequential(t)
	t.Run("bare", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { compareFastPaths(t, false) }) })
	t.Run("log and listener", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { compareFastPaths(t, true) }) })
}

func compareFastPaths(t *testing.T, observe bool) {
	fast, plain := newObserved(observe), newObserved(observe)
	defer fast.eng.Close()
	defer plain.eng.Close()
	l, rows, handled := commandGen{Rand: rand.New(rand.NewPCG(1, 2))}, fastPathRows(), map[string]int{}
	const enough = 150_000 // commands to reach every fast path
	commands := testenv.Short(enough, enough/5)
	for n := range commands {
		if n%200 == 0 {
			f := randomFilter(&l)
			for _, o := range []*observed{fast, plain} {
				o.eng.Configure(func(c *engine.Config) { c.Limits.Set.Intset = n / 5000 % 4 })
				tx := o.eng.Begin(engine.Plan{AllKeys: true})
				tx.SetActiveExpire(false) // so that commands find expired keys
				if tx.Commit(); observe {
					o.listen(t, f)
				}
			}
			time.Sleep(700 * time.Millisecond)
		}
		if line := l.make(pick(&l, rows)); compareFastPath(t, fast, plain, l.row, line) {
			handled[l.row.Meta().Name]++
		}
	}
	require.Equal(t, plain.eng.Position(), fast.eng.Position())
	require.Equal(t, plain.eng.Stats(), fast.eng.Stats())
	require.Equal(t, digestOf(t, plain.eng), digestOf(t, fast.eng))

	// The spare capacity of a collection depends on the path on which it has stopped being packed.
	counted, accounted := fast.eng.Recount()
	require.Equal(t, counted, accounted)
	require.InEpsilon(t, plain.eng.Memory(), accounted, 0.05)
	if invariants.Enabled {
		return // this build always takes a Tx
	}
	if commands < enough {
		return
	}
	for name := range strings.FieldsSeq(`get set mset incr del lpush rpush lpop rpop hset hget hdel hincrby sadd srem
		sismember zadd zrem zincrby setbit pfadd xadd xack decr incrby decrby setnx setex psetex getex expire pexpire
		zscore ltrim`) {
		require.Greater(t, handled[name], 5, name)
	}
}

// compareFastPath runs one command on both engines, and reports whether the fast path handled it.
func compareFastPath(t *testing.T, fast, plain *observed, row *command.Named, line []string) (handled bool) {
	a, ok := fast.prepare(row, line)
	if !ok {
		return false
	}
	b, _ := plain.prepare(row, line)
	want, wantErr := plain.run(t.Context(), b, 0)
	out, before := wire.Writer{Proto: 2}, fast.eng.Latest()
	m, handled := a.call.RunFast(t.Context(), fast.eng, 0, &out)
	got, err := string(out.Buf), error(nil)
	if handled {
		after := fast.eng.Latest()
		require.Equal(t, after != before, m.Wrote, line)
		require.True(t, !m.Wrote || m.Position == after.Position, line)
		require.Equal(t, encoding(t, plain.eng, b.keys[0]), encoding(t, fast.eng, b.keys[0]), line)
	} else {
		require.Empty(t, out.Buf)
		got, err = fast.run(t.Context(), a, 0)
	}
	require.Equal(t, wantErr, err, line)
	require.Equal(t, want, got, line)
	require.Equal(t, plain.take(), fast.take(), line)
	return handled
}

// encoding returns the encoding of k, or "" if the key does not exist.
func encoding(t *testing.T, e *engine.Engine, k engine.Key) string {
	tx := e.Begin(engine.Plan{Keys: []engine.Key{k}})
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

// TestFastPathVariantsMatchOps covers the cases that random commands rarely reach. It runs each command on each kind of
// key, with and without a TTL, and checks exactly when the fast path applies. VALUE stands for a value of up to 5 KiB.
func TestFastPathVariantsMatchOps(t *testing.T) {
	testenv.Sequential(t)
	const packed, anyKind = "missing number packed", "missing number packed long hash list set zset stream"
	for fastFor, lines := range map[string][]string{
		packed: {
			"get k", "getex k EX 5", "getex k PX 500000", "set k VALUE", "set k VALUE NX", "set k VALUE XX",
			"set k VALUE NX EX 5", "set k VALUE XX PX 5", "set k VALUE KEEPTTL", "set k VALUE XX KEEPTTL",
			"set k VALUE IFEQ 10", "set k VALUE IFNE 10",
			"setnx k VALUE", "setex k 5 VALUE", "psetex k 5 VALUE",
		},
		anyKind:          {"del k", "expire k 5", "pexpire k 500000"},
		"missing number": {"decr k", "incrby k 95", "incrby k -11", "decrby k 7", "decrby k -7"},
		"missing zset":   {"zscore k a", "zscore k b"},
		"": {
			"getex k", "getex k PERSIST", "getex k EXAT 5", "getex k EX 0", "set k v NX GET", "set k v XX EXAT 5000000000",
			"setex k 0 v", "psetex k 9223372036854775807 v", "expire k 0", "expire k -1", "expire k 5 GT", "expireat k 5",
			"pexpire k 9223372036854775807", "incrby k 9223372036854775807",
		},
	} {
		for _, line := range lines {
			t.Run(line, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { compareVariant(t, line, strings.Fields(fastFor)) })
			})
		}
	}
}

func TestCappedXAddTakesFastPathUnlessItTrims(t *testing.T) {
	testenv.Sequential(t)
	fast, plain, table := newObserved(true), newObserved(true), command.NewTable(command.Defs())
	defer fast.eng.Close()
	defer plain.eng.Close()
	for _, o := range []*observed{fast, plain} {
		o.eng.Configure(func(c *engine.Config) { c.Limits.Stream.Entries = 4 })
	}
	handled := 0
	for i := range 200 {
		words := strings.Fields(fmt.Sprintf("xadd k MAXLEN ~ %d 1-* a 1", []int{9, 1, 0, 2, 5}[i/40]))
		if compareFastPath(t, fast, plain, table.Find("xadd"), words) {
			handled++
		}
	}
	require.Equal(t, digestOf(t, plain.eng), digestOf(t, fast.eng))
	if !invariants.Enabled {
		require.Greater(t, handled, 80)
	}
}

func compareVariant(t *testing.T, line string, fastFor []string) {
	const maxPacked = 4096
	fast, plain, table := newObserved(true), newObserved(true), command.NewTable(command.Defs())
	defer fast.eng.Close()
	defer plain.eng.Close()
	run := func(line string) bool {
		words := strings.Fields(line)
		return compareFastPath(t, fast, plain, table.Find(words[0]), words)
	}
	sizes := []int{1}
	if strings.Contains(line, "VALUE") {
		sizes = []int{1, 1025, maxPacked - 1, maxPacked, maxPacked + 1, 5 << 10}
	}
	run("set k v") // the fast path does not create a database
	for _, key := range [][2]string{
		{"missing", "del k"}, {"number", "set k 10"}, {"packed", "set k " + strings.Repeat("p", maxPacked)},
		{"long", "set k " + strings.Repeat("l", maxPacked+1)}, {"hash", "hset k a 1"}, {"list", "rpush k a"},
		{"set", "sadd k a"}, {"zset", "zadd k 1.5 a"}, {"stream", "xadd k 1-1 a 1"},
	} {
		for _, ttl := range []string{"persist k", "expire k 100"} {
			for _, size := range sizes {
				run("del k")
				run(key[1])
				run(ttl)
				handled := run(strings.Replace(line, "VALUE", strings.Repeat("v", size), 1))
				if want := slices.Contains(fastFor, key[0]) && size <= maxPacked; !invariants.Enabled {
					require.Equal(t, want, handled, "fast path for a %s key after %q, with %d bytes", key[0], ttl, size)
				}
				require.Equal(t, plain.eng.Dump(), fast.eng.Dump())
				require.Equal(t, plain.eng.Stats(), fast.eng.Stats())
				require.Equal(t, plain.eng.Memory(), fast.eng.Memory())
				require.Equal(t, plain.eng.Keyspace(0), fast.eng.Keyspace(0))
			}
		}
	}
}
