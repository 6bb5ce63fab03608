package engine

import "slices"

// This file lets a command read a large collection without its stripe's lock. A reservation keeps writers, expiration
// and eviction away from the key, and reading a collection does not modify it.

// The size of a large read. It takes about 100 µs, whereas a lease takes about 1 µs.
const (
	largeReadElements = 2048
	largeReadBytes    = 1 << 20
)

// ElementBytes is the size that a batch allows for each of its elements. A batch of n elements ends early once it has
// n*ElementBytes bytes, but has at least one element.
const ElementBytes = 8 << 10

// BatchLen returns the length of a batch of up to n elements, given a sample of count elements with size bytes in total.
func BatchLen(n int64, count int, size int64) int64 {
	if size <= int64(count)*ElementBytes || count == 0 {
		return n
	}
	return max(n/(1+size/int64(count)/ElementBytes), 1)
}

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
// its collections and the arena until its next lookup or mutator, or EndRead. BeginRead may return ErrRestart.
func (tx *Tx) BeginRead(coll Collection, n int) error {
	if !IsLargeRead(coll, n) {
		return nil
	}
	m := tx.multi
	if tx.lease() != nil {
		m.unlockStripes()
		return nil
	}

	// A read must not queue behind a writer, which may be waiting for a View. It must not overtake that writer with a
	// lease either, because overlapping reads could then starve it. So it keeps its locks, as other commands do.
	if !tx.reader || slices.ContainsFunc(tx.held, (*stripe).hasWaiters) {
		return nil
	}

	switch {
	case m == nil: // the Tx of a stripe cannot be used once that stripe is unlocked
		next := tx.nextAttempt()
		next.multi = true
		next.willShare = true
		return ErrRestart
	case tx.retry != nil && tx.retry.multi: // a script or EXEC keeps its locks between its commands
		m.startLease(Origin{Kind: "read"})
		m.unlockStripes()
	}
	return nil
}

// EndRead locks the stripes again if BeginRead has unlocked them.
func (tx *Tx) EndRead() {
	if len(tx.held) == 0 {
		tx.multi.lockStripes()
	}
}

// hasWaiters reports whether any caller waits for a reserved key of s.
func (s *stripe) hasWaiters() bool { return s.reserved != nil && s.reserved.waiting > 0 }
