package table

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
)

// A digest summarizes the keys, values and expiration times of a set of records. The zero value is the empty set.
//
// A record that has expired may be gone from its table. So the digest lists the records that have a TTL, and a
// comparison subtracts those that have expired.
type digest struct {
	sum      uint64 // of the hashes of all records
	expiring []byte // the expiration time and the hash of each record with a TTL, as big-endian numbers
}

// expiringSize is the number of bytes of a record in digest.expiring.
const expiringSize = 16

// hash64 returns a hash of b that is the same in all processes.
func hash64(b []byte) uint64 {
	sum := sha256.Sum256(b)
	return binary.BigEndian.Uint64(sum[:])
}

// appendNumbers appends each number as eight big-endian bytes.
func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.BigEndian.AppendUint64(dst, n)
	}
	return dst
}

// readPair returns the first two numbers that appendNumbers has written to b.
func readPair(b []byte) (first, second uint64) {
	return binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])
}

// add adds r to the set. It ignores the entries of r, which the maintenance of indexes changes.
func (d *digest) add(r *oldRecord) {
	deadline := uint64(r.stored.Deadline)
	hash := hash64(appendNumbers(make([]byte, 0, 24), hash64(r.key), hash64(r.stored.Value), deadline))
	d.sum += hash
	if deadline != 0 {
		d.expiring = appendNumbers(d.expiring, deadline, hash)
	}
}

// at returns the digest of the records that have not expired at the given time, in Unix milliseconds.
func (d digest) at(now int64) digest {
	live := digest{sum: d.sum}
	for record := range d.eachExpiring {
		deadline, hash := readPair(record)
		if int64(deadline) <= now {
			live.sum -= hash
		} else {
			live.expiring = append(live.expiring, record...)
		}
	}
	return live
}

// eachExpiring yields the elements of d.expiring. It ignores a malformed end.
func (d digest) eachExpiring(yield func([]byte) bool) {
	whole := len(d.expiring) - len(d.expiring)%expiringSize
	slices.Chunk(d.expiring[:whole], expiringSize)(yield)
}

// matches reports whether two sets have the same unexpired records at the given time.
func (d digest) matches(other digest, now int64) bool { return d.at(now).sum == other.at(now).sum }

// word returns the word for Options.Accept that gives up the changes from copied to d.
//
// The word must not change whenever a record expires. So of the records with a TTL, it covers only those that expire
// last, which are usually the latest to have been written.
func (d digest) word(copied digest) string {
	var last int64
	for record := range d.eachExpiring {
		deadline, _ := readPair(record)
		last = max(last, int64(deadline))
	}
	hash := hash64(appendNumbers(nil, copied.sum, d.at(last-1).sum))
	return fmt.Sprintf("changes=%08x", hash&math.MaxUint32)
}
