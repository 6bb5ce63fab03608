package engine

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash"
	"math/bits"
)

// Digest is a hash of the contents of all databases. Two stores have the same digest exactly if they have the same
// keys, values and expiration times. Encodings, access times, the number of stripes and the history of changes do
// not affect it.
//
// It is the sum of the keys' digests as 256-bit numbers, so the order of keys is irrelevant. The digest of a key is
//
//	SHA-256( database, kind, deadline, length of the key, key, value )
//
//	string              length, bytes
//	list                each element with its length
//	stream              the length of each part of an entry, and the part; then groups
//	set, zset, hash     the sum of the elements' SHA-256, because they are unordered too
//
// and that of a function library is SHA-256( length, name, length, source ).
//
// A fast 128-bit hash would be enough against accidental collisions, but not against deliberate ones. With hardware
// support, SHA-256 takes a tenth of a microsecond for a short key.
type Digest [sha256.Size]byte

// String returns the digest in hexadecimal.
func (d Digest) String() string { return hex.EncodeToString(d[:]) }

// plus returns the sum of two digests, interpreted as little-endian 256-bit numbers.
func (d Digest) plus(o Digest) (sum Digest) {
	var carry uint64
	for i := 0; i < len(d); i += 8 {
		var n uint64
		n, carry = bits.Add64(binary.LittleEndian.Uint64(d[i:]), binary.LittleEndian.Uint64(o[i:]), carry)
		binary.LittleEndian.PutUint64(sum[i:], n)
	}
	return sum
}

// Digest returns the digest of a snapshot of the engine, including expired keys and fields that have not been
// deleted yet. Other transactions continue meanwhile. It waits while another snapshot is open, and stops when ctx
// is done. O(total bytes), spread over all processors.
func (e *Engine) Digest(ctx context.Context) (Digest, error) {
	snap, err := e.Snapshot(ctx, nil)
	if err != nil {
		return Digest{}, err
	}
	defer snap.Close()
	return snap.Digest(ctx)
}

// LiveDigest is like [Engine.Digest], but omits the keys and fields that had expired at the instant of the snapshot.
// It does not delete them.
func LiveDigest(ctx context.Context, e *Engine) (Digest, error) {
	// A later reading of the clock could omit a key whose TTL was extended after the snapshot.
	var cutoff int64
	snap, err := e.Snapshot(ctx, func(tx *Tx) { cutoff = tx.expiryCutoff() })
	if err != nil {
		return Digest{}, err
	}
	defer snap.Close()
	return snap.digest(ctx, cutoff)
}

// Digest returns the digest of the snapshot's contents. It reads the whole snapshot.
func (c *Snapshot) Digest(ctx context.Context) (Digest, error) { return c.digest(ctx, 0) }

// digest returns the digest of the keys and fields that do not expire before cutoff, in Unix milliseconds.
func (c *Snapshot) digest(ctx context.Context, cutoff int64) (sum Digest, err error) {
	sums := make([]Digest, c.Parts())
	err = c.EachPart(ctx, func(ctx context.Context, part int) error {
		v := digester{cutoff: cutoff}
		if err := c.VisitPart(ctx, part, &v); err != nil {
			return err
		}

		// A key is added to the sum when the next one begins, so the last one is still pending.
		v.end()
		sums[part] = v.sum
		return nil
	})

	for _, s := range sums {
		sum = sum.plus(s)
	}
	for _, l := range c.Libraries {
		encoded := appendSized(nil, []byte(l.Name))
		encoded = appendSized(encoded, l.Source)
		sum = sum.plus(sha256.Sum256(encoded))
	}
	return sum, err
}

// digester is a Visitor that sums the digests of keys.
type digester struct {
	cutoff   int64 // keys and fields that expire before this time are omitted
	sum      Digest
	key      hash.Hash // hash of the current key
	elements Digest    // sum over the current key's elements, if they are unordered
	count    uint64    // number of elements in that sum
	kind     Kind
	order    Order
	batched  batchedType
	begun    bool // false while the elements of an expired key arrive
	element  hash.Hash
	buf      []byte
}

func (d *digester) expired(deadline int64) bool { return deadline != 0 && deadline < d.cutoff }

func (d *digester) Key(item Item) error {
	// A Visitor gets no call at the end of a key, so the previous key is finished before its state is reset.
	d.end()
	if d.expired(item.Deadline) {
		return nil
	}

	if d.key == nil {
		d.key = sha256.New()
		d.element = sha256.New()
	}
	d.key.Reset()
	d.begun = true
	d.kind = item.Kind
	d.order = item.Kind.Order()
	d.elements = Digest{}
	d.count = 0

	d.buf = binary.LittleEndian.AppendUint64(d.buf[:0], uint64(item.DB))
	d.buf = append(d.buf, byte(item.Kind))
	d.buf = binary.LittleEndian.AppendUint64(d.buf, uint64(item.Deadline))
	d.buf = appendSized(d.buf, item.Key)

	// The length of a batched value counts its batches, which can differ between equal values. That of a hash counts
	// expired fields, so end adds the number of unordered elements instead.
	d.batched = item.Kind.batchedType()
	if d.batched == nil && d.order != AnyOrder {
		d.buf = binary.LittleEndian.AppendUint64(d.buf, uint64(item.Len))
	}
	_, err := d.key.Write(d.buf)
	return err
}

func (d *digester) Element(parts ...[]byte) error {
	switch {
	case !d.begun:
		return nil
	case d.batched != nil:
		var err error
		d.batched.expand(parts, func(parts ...[]byte) { err = errors.Join(err, d.write(d.key, parts)) })
		return err
	case d.order == Pieces:
		// A piece has no length prefix, so that the digest does not depend on where the string was split.
		_, err := d.key.Write(parts[0])
		return err
	case d.order == InOrder:
		return d.write(d.key, parts)
	}

	if d.kind == Hash {
		deadline, _ := parseFieldDeadline(parts[2])
		if d.expired(deadline) {
			return nil
		}
	}

	// Equal collections can yield their elements in different orders, so each is hashed alone and added.
	d.element.Reset()
	if err := d.write(d.element, parts); err != nil {
		return err
	}
	d.buf = d.element.Sum(d.buf[:0])
	d.elements = d.elements.plus(Digest(d.buf))
	d.count++
	return nil
}

// write writes the byte strings of one collection element to the given hash, each prefixed with its length.
func (d *digester) write(to hash.Hash, parts [][]byte) error {
	for _, p := range parts {
		d.buf = appendSized(d.buf[:0], p)
		if _, err := to.Write(d.buf); err != nil {
			return err
		}
	}
	return nil
}

// appendSized appends the length of b as 8 bytes, followed by b, and returns the extended slice.
func appendSized(to, b []byte) []byte {
	return append(binary.LittleEndian.AppendUint64(to, uint64(len(b))), b...)
}

// end finishes the key being hashed, if any, and adds its digest to the running sum.
func (d *digester) end() {
	if !d.begun {
		return
	}
	d.begun = false
	if d.order == AnyOrder {
		if d.count == 0 {
			return // a hash expires with its last field
		}
		d.buf = binary.LittleEndian.AppendUint64(d.buf[:0], d.count)
		d.key.Write(d.buf)
		d.key.Write(d.elements[:])
	}
	d.buf = d.key.Sum(d.buf[:0])
	d.sum = d.sum.plus(Digest(d.buf))
}
