package engine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
