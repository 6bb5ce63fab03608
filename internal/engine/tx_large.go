package engine

import "slices"

// This file lets a command read a large collection without its stripe's lock. A reservation keeps writers, expiration
// and eviction away from the key, and reading a collection does not modify it.

// The size of a large read. It takes about 100 µs, whereas a lease takes about 1 µs.
const (
	largeReadElements = 2048
	largeReadBytes    = 1 << 20
)

// IsLargeRead reports whether reading n elements of coll would lock its stripe for too long. A fast path must then
// decline.
func IsLargeRead(coll Collection, n int) bool {
	if n >= largeReadElements || n <= 0 {
		return n > 0
	}
	size := coll.Bytes()
	return size >= largeReadBytes && size/int64(max(coll.Len(), 1))*int64(n) >= largeReadBytes
}

// BeginRead announces that the command has looked up all of its keys, and will read n elements of coll. For a large
// read it unlocks the stripes, so that only writers of those keys have to wait. The command must then use nothing but
// its collections and the arena until its next lookup or mutator.
//
// A large read needs a lease. If a read-only command has none, BeginRead returns ErrRestart, and WantsLease then
// reports true. Other commands without a lease keep their locks. So does a read while a caller such as a snapshot
// waits for whole stripes, because a new lease would have to wait behind it.
func (tx *Tx) BeginRead(coll Collection, n int) error {
	switch m := tx.multi; {
	case !IsLargeRead(coll, n):
	case m == nil && tx.reader && !slices.ContainsFunc(tx.held, (*stripe).hasWholeWaiter):
		tx.wantLease = true
		return ErrRestart
	case m != nil && m.lease != nil && m.oneCommand:
		m.unlockStripes()
	}
	return nil
}

// WantsLease reports whether the transaction's command must run again under a shared lease; see BeginRead.
func (tx *Tx) WantsLease() bool { return tx.wantLease }

func (s *stripe) hasWholeWaiter() bool {
	return s.reserved != nil && s.reserved.whole.queue.first != nil
}
