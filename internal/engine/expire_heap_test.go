package engine

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// TestExtendedTTL checks that extending a TTL leaves the expiry heap unchanged, and that the key nevertheless expires
// actively at its latest expiration time.
func TestExtendedTTL(t *testing.T) {
	k, field := key("k"), []byte("field")
	hash := func(tx *Tx) error { return errOf(tx.HashPut(k, field, field)) }
	for name, c := range map[string]struct {
		create func(*Tx) error
		expire func(tx *Tx, at int64) error
	}{
		"string": {func(*Tx) error { return nil }, func(tx *Tx, at int64) error { return tx.PutString(k, field, at) }},
		"hash":   {hash, func(tx *Tx, at int64) error { return errOf(tx.SetDeadline(k, at)) }},
		"field":  {hash, func(tx *Tx, at int64) error { return tx.HashDeadline(k, at, field) }},
	} {
		t.Run(name, func(t *testing.T) {
			clock := newFakeClock()
			e, start := newEngine(t, Options{Clock: clock, Stripes: 1}), clock.ms()
			change(t, e, c.create)
			expireAfter := func(ms int64) (inHeap int64) {
				change(t, e, func(tx *Tx) error { return c.expire(tx, start+ms) })
				checkAccounts(t, e)
				return e.stripes[0].spaces[0].expiries.times[0] - start
			}
			require.EqualValues(t, 2000, expireAfter(2000))
			require.EqualValues(t, 1000, expireAfter(1000))
			require.EqualValues(t, 1000, expireAfter(9000))
			require.EqualValues(t, 1000, expireAfter(5000))
			clock.advance(5 * time.Second)
			require.EqualValues(t, 1, e.Len(0))
			require.Zero(t, e.Overdue())
			clock.advance(expiryGap * time.Millisecond)
			require.Zero(t, e.Len(0))
			require.Zero(t, clock.pending())
		})
	}
}

// ttlModel is an engine with one stripe, and the expected expiration time of each key, which is 0 for no TTL.
type ttlModel struct {
	*Engine
	clock     *fakeClock
	deadlines map[string]int64
}

// mutate writes a random key, changes its TTL, or deletes it with the given probability in percent.
func (m *ttlModel) mutate(tx *Tx, r *rand.Rand, keys, deletes int) error {
	k, at := key("%d", r.IntN(keys)), (m.clock.ms()+1+r.Int64N(5000))*int64(min(r.IntN(10), 1))
	_, had := m.deadlines[string(k.B)]
	m.deadlines[string(k.B)] = at
	switch {
	case r.IntN(100) < deletes:
		delete(m.deadlines, string(k.B))
		return errOf(tx.Delete(k))
	case r.IntN(2) == 0:
		return tx.PutString(k, make([]byte, r.IntN(100)), at)
	case !had:
		if _, err := tx.HashPut(k, k.B, k.B); err != nil {
			return err
		}
	}
	return errOf(tx.SetDeadline(k, at))
}

// expire advances the clock, and compares the engine with the model before and after it deletes the expired keys.
func (m *ttlModel) expire(t *testing.T, d time.Duration) {
	change(t, m.Engine, func(tx *Tx) error { tx.SetActiveExpire(false); return nil })
	m.clock.advance(d)
	var volatile, overdue int64
	for name, at := range m.deadlines {
		if volatile += min(at, 1); at != 0 && at < m.clock.ms() {
			overdue++
			delete(m.deadlines, name)
		}
	}
	require.Equal(t, overdue, m.Overdue())
	require.Equal(t, volatile, m.Keyspace(0).Volatile)
	change(t, m.Engine, func(tx *Tx) error { tx.SetActiveExpire(true); return nil })
	m.ExpireDue()
	got := map[string]int64{}
	for e := range m.stripes[0].spaces[0].keys.all() {
		got[string(e.Key())] = e.Deadline()
	}
	require.Equal(t, m.deadlines, got)
}

func TestExpiryHeapWithHolesMatchesModel(t *testing.T) {
	testenv.Sequential(t)
	for keys, rounds := range map[int]int{20: 1000, 200: 200, 12 * maxHoles: 20} {
		r, clock, mostHoles := rand.New(rand.NewPCG(1, 2)), newFakeClock(), 0
		m := ttlModel{newEngine(t, Options{Clock: clock, Stripes: 1}), clock, map[string]int64{}}
		for round := range rounds {
			for range keys / 2 {
				change(t, m.Engine, func(tx *Tx) error { return m.mutate(tx, r, keys, round/5%2*80) })
				mostHoles = max(mostHoles, len(m.stripes[0].spaces[0].expiries.holes))
			}
			checkAccounts(t, m.Engine)
			m.expire(t, time.Duration(r.IntN(500))*time.Millisecond)
		}
		require.Positive(t, mostHoles, "expected removals to leave holes")
		require.LessOrEqual(t, mostHoles, maxHoles)
		m.expire(t, time.Hour)
		require.Empty(t, m.stripes[0].spaces[0].expiries.refs, "expected no holes without keys that have a TTL")
	}
}

// newEngineWithHoles writes keys 0 to 49, where key i expires after i+1 seconds, and deletes keys 1 to 10.
func newEngineWithHoles(t *testing.T) (*Engine, *fakeClock) {
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock, Stripes: 1, Seed: 1})
	for i := range 50 {
		putUntil(t, e, string(number(i)), clock.ms()+int64(i+1)*1000)
	}
	for _, name := range numbers(1, 11) {
		require.NoError(t, e.delete(KeyOf(name)))
	}
	require.Len(t, e.stripes[0].spaces[0].expiries.holes, 10)
	return e, clock
}

func TestSamplingSkipsHoles(t *testing.T) {
	e, _ := newEngineWithHoles(t)
	require.Equal(t, Keyspace{Keys: 40, Volatile: 40, AvgTTL: 1000 * (1 + (12+50)*39/2) / 40}, e.Keyspace(0))
	seen := map[string]bool{}
	for range 200 {
		e.stripes[0].sample(&Config{Policy: VolatileRandom}, 5, func(_ *space, ent *Entry) bool {
			seen[string(ent.Key())] = true
			return true
		})
	}
	require.Len(t, seen, 40, "expected every key to be sampled")
}

// TestKeysInHolesExpireOnTime fills holes with keys that expire before and after the deleted keys would have.
func TestKeysInHolesExpireOnTime(t *testing.T) {
	e, clock := newEngineWithHoles(t)
	putUntil(t, e, "early", clock.ms()+100)
	putUntil(t, e, "late", clock.ms()+60_000)
	require.Len(t, e.stripes[0].spaces[0].expiries.refs, 50, "expected the keys to fill holes")
	for _, step := range []struct{ ms, left int64 }{{100, 42}, {800, 41}, {59_100, 1}, {1000, 0}} {
		clock.advance(time.Duration(step.ms) * time.Millisecond)
		require.Equal(t, step.left, e.Len(0))
		checkAccounts(t, e)
	}
}

func TestForkCopiesHoles(t *testing.T) {
	e, clock := newEngineWithHoles(t)
	fork := e.stripes[0].spaces[0].fork()
	clock.advance(time.Minute)
	checkSpace(t, fork)
}
