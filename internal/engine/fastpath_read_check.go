package engine

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"
)

// maxCheckedKeys is the number of keys in a stripe above which the invariants build skips checkSeqlock.
const maxCheckedKeys = 64

// checkSeqlock panics if packed strings were changed or moved without a call to beginWrite, which optimistic
// readers would not detect. The invariants build calls it after endWrite, just before it unlocks the stripe.
func (s *stripe) checkSeqlock() {
	lock := s.seqlock()
	if s.writing || s.numKeys() > maxCheckedKeys {
		lock.fingerprint = 0
		return
	}

	current := s.fingerprint()
	changed := lock.fingerprint != 0 && lock.fingerprint != current
	if changed && lock.checkedVersion == lock.version.Load() {
		panic("engine: packed strings were modified without a call to beginWrite")
	}
	lock.fingerprint = current
	lock.checkedVersion = lock.version.Load()
}

// fingerprint returns a hash of the stripe's packed strings and their locations, excluding their access fields.
func (s *stripe) fingerprint() uint64 {
	var digest xxhash.Digest
	digest.Reset()
	number := func(n uint64) {
		var b [8]byte
		binary.LittleEndian.PutUint64(b[:], n)
		_, _ = digest.Write(b[:])
	}

	for db, sp := range s.spaces {
		for i := 0; sp != nil && i < sp.keys.span(); i++ {
			r := sp.keys.words.At(i)
			if r == 0 {
				continue
			}
			number(uint64(db)<<32 | uint64(r))
			if e := sp.keys.entry(r); e.packed() {
				number(uint64(e.flags)<<8 | uint64(e.keyLen))
				number(uint64(e.Deadline()))
				_, _ = digest.Write(e.Key())
				if e.Kind() == String { // optimistic readers do not read the value of a collection
					_, _ = digest.Write(e.Bytes())
				}
			}
		}
	}
	return digest.Sum64() | 1 // 0 means that there is no fingerprint
}
