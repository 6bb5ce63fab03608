package engine

import (
	"slices"
	"sync/atomic"
)

// The limits of the overdraft, as divisors of MaxMemory. Four stripes can reach their own limit
// without exhausting the total, so a lease of up to four stripes does not stall other writers.
const (
	overdraftDivisor = 16
	debtDivisor      = 64
)

// overdraft is the memory by which the store may exceed MaxMemory because keys that the policy
// chose could not be evicted: a lease had reserved their whole stripes. Evicting other keys in their
// place would drain the remaining stripes of keys that are in use. Single reserved keys are in use
// themselves, so eviction skips them, and charges them only if no other key is left.
//
// The debt of a stripe ends with its lease, and ordinary eviction then finds the keys again. Short leases
// therefore accumulate little, however many there are.
//
// The evictor's mutex guards all methods except allowed and exhausted.
type overdraft struct {
	debts []debt       // at most one per stripe
	total atomic.Int64 // sum of the debts
}

// debt is the part of the overdraft that is due to one stripe.
type debt struct {
	hold
	bytes int64
}

// A hold identifies a lease that keeps keys of a stripe from being evicted.
type hold struct {
	stripe   *stripe
	lease    *Lease
	releases uint32 // lease.releases while the reservation lasts
}

// newHold returns the hold of l, which has reserved keys of s. The stripe must be locked.
func newHold(s *stripe, l *Lease) hold { return hold{s, l, l.releases.Load()} }

// allowed returns the number of bytes by which the store may currently exceed MaxMemory because keys chosen for
// eviction are in leased stripes.
func (o *overdraft) allowed(c *Config) int64 {
	return min(o.total.Load(), c.MaxMemory/overdraftDivisor)
}

// exhausted reports whether the memory of keys that could not be evicted from leased stripes exceeds its limit.
// Eviction must then wait for a lease to end.
func (o *overdraft) exhausted(c *Config) bool {
	return o.total.Load() > c.MaxMemory/overdraftDivisor
}

// find returns the debt of s, which counts the bytes that could not be evicted from s while it is leased, or nil if
// s has none.
func (o *overdraft) find(s *stripe) *debt {
	for i := range o.debts {
		if o.debts[i].stripe == s {
			return &o.debts[i]
		}
	}
	return nil
}

// atLimit reports whether the bytes that could not be evicted from the leased stripe s have reached the limit for
// one stripe.
func (o *overdraft) atLimit(c *Config, s *stripe) bool {
	d := o.find(s)
	return d != nil && d.bytes >= c.MaxMemory/debtDivisor
}

// add records that n bytes could not be evicted because of h. It reports false, and records
// nothing, if the amount for its stripe has already reached the limit for one stripe.
func (o *overdraft) add(c *Config, h hold, n int64) bool {
	if o.atLimit(c, h.stripe) {
		return false
	}

	d := o.debtOf(h)
	n = max(min(n, c.MaxMemory/debtDivisor-d.bytes), 1) // a total of 0 means that there are no debts
	d.bytes += n
	o.total.Add(n)
	return true
}

// extend is like add if no unreserved key is left to evict. The limit for one stripe then protects nothing, so only the
// total limit applies. extend never exhausts the overdraft, so keys that become evictable later are still evicted.
func (o *overdraft) extend(c *Config, h hold, n int64) bool {
	n = min(n, c.MaxMemory/overdraftDivisor-o.total.Load())
	if n <= 0 {
		return false
	}
	o.debtOf(h).bytes += n
	o.total.Add(n)
	return true
}

// debtOf returns the debt of the stripe of h, which it creates if necessary.
func (o *overdraft) debtOf(h hold) *debt {
	if d := o.find(h.stripe); d != nil {
		return d
	}
	o.debts = append(o.debts, debt{hold: h})
	return &o.debts[len(o.debts)-1]
}

// dropEnded removes from the overdraft (the allowed excess over MaxMemory) the bytes that were recorded for leases
// that have since ended.
func (o *overdraft) dropEnded() {
	o.debts = slices.DeleteFunc(o.debts, func(d debt) bool {
		// A restarted transaction keeps its Lease, so only the count of releases shows that the reservation is gone.
		ended := d.lease.releases.Load() != d.releases
		if ended {
			o.total.Add(-d.bytes)
		}
		return ended
	})
}
