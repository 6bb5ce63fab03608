package server

import (
	"crypto/sha1"
	"encoding/binary"
	"fmt"
	"math"
	"strconv"

	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/engine"
)

// digest is the checksum of DEBUG DIGEST. Equal data has an equal digest, regardless of the order of the elements
// in unordered collections. It does not protect against tampering.
type digest [sha1.Size]byte

// xor adds b to the digest such that the order of additions does not matter.
func (d *digest) xor(b []byte) {
	sum := sha1.Sum(b)
	for i := range d {
		d[i] ^= sum[i]
	}
}

// mix adds b to the digest such that the order of additions matters.
func (d *digest) mix(b []byte) {
	d.xor(b)
	*d = sha1.Sum(d[:])
}

func (d *digest) mixInt(n uint32) {
	d.mix(binary.BigEndian.AppendUint32(nil, n))
}

// value adds the type and elements of e to the digest, and whether e has a TTL.
func (d *digest) value(e *engine.Entry) {
	kind := e.Kind()
	if kind == engine.Stream {
		d.stream(e)
		return
	}
	d.mixInt(uint32(kind - engine.String))
	e.Each(func(parts ...[]byte) {
		parts = redisParts(kind, parts)
		if kind.Order() == engine.AnyOrder {
			d.member(parts)
			return
		}
		for _, p := range parts {
			d.mix(p)
		}
	})
	d.deadline(e)
}

func (d *digest) deadline(e *engine.Entry) {
	if e.Deadline() != 0 {
		d.xor([]byte("!!expire!!"))
	}
}

// stream adds the entries of a stream to the digest. As in Redis, consumer groups are not included.
func (d *digest) stream(e *engine.Entry) {
	const redisType = 6
	d.mixInt(redisType)
	e.Stream().Range(stream.ID{}, stream.Max, func(e *stream.Entry) bool {
		parts, _ := e.Append([][]byte{fmt.Appendf(nil, "%d.%d", e.ID.Ms, e.ID.Seq)}, nil)
		for _, p := range parts {
			d.mix(p)
		}
		return true
	})
	d.deadline(e)
}

// member adds an element of an unordered collection to the digest.
func (d *digest) member(parts [][]byte) {
	if len(parts) == 1 {
		d.xor(parts[0])
		return
	}
	var one digest
	for _, p := range parts {
		one.mix(p)
	}
	d.xor(one[:])
}

// redisParts converts the parts of a collection element from the engine's representation to the one that Redis
// digests.
func redisParts(kind engine.Kind, parts [][]byte) [][]byte {
	switch kind {
	case engine.ZSet:
		return [][]byte{parts[0], scoreText(parts[1])}
	case engine.Hash:
		return parts[:2] // omit the field's expiration time
	}
	return parts
}

// scoreText formats a score, given as big-endian IEEE 754 bits, like C's %.17g.
func scoreText(bits []byte) []byte {
	f := math.Float64frombits(binary.BigEndian.Uint64(bits))
	switch {
	case math.IsInf(f, 1):
		return []byte("inf")
	case math.IsInf(f, -1):
		return []byte("-inf")
	}
	return strconv.AppendFloat(nil, f, 'g', 17, 64)
}

// datasetDigest returns the digest of all keys in all databases.
func datasetDigest(tx *engine.Tx, databases int) (total digest, err error) {
	for db := range databases {
		if tx.Len(db) == 0 {
			continue
		}
		total.mixInt(uint32(db))
		err := tx.EachEntry(db, func(e *engine.Entry) error {
			var one digest
			one.mix(e.Key())
			one.value(e)
			total.xor(one[:])
			return nil
		})
		if err != nil {
			return total, err
		}
	}
	return total, nil
}
