package types

import (
	"bytes"
	"context"
	"reflect"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/marshal"
)

// Update atomically changes the struct, as [String.Update] changes a value. It keeps the TTLs of the key and the
// fields, and returns [store.ErrNoSuchKey] if the key does not exist. A stored field that change does not edit keeps
// its text. Outside a transaction, writes of hash fields that T lacks are no conflicts. O(n) in the size of the hash.
//
// Redis: HGETALL, HSET, HDEL
func (s Struct[T]) Update(ctx context.Context, change func(v *T) error) error {
	var v T
	return updateStruct(ctx, &s.raw, &v, change != nil, func() error { return change(&v) })
}

// updateStruct is runUpdate for the struct that p points to, which change edits.
func updateStruct(ctx context.Context, h *rawHandle, p any, hasFunc bool, change func() error) error {
	u := &update{handle: *h}
	defer u.end(ctx)
	if err := u.begin(hasFunc); err != nil {
		return err
	}
	for {
		if written, err := u.tryStruct(ctx, p, change); written || err != nil {
			return err
		}
	}
}

// tryStruct reads the struct into p, calls change, and writes the result unless there is a conflict.
func (u *update) tryStruct(ctx context.Context, p any, change func() error) (written bool, err error) {
	h := &u.handle
	stored := newOperands()
	defer stored.free()
	if err := u.readStruct(ctx, reflect.ValueOf(p).Elem(), stored); err != nil {
		return false, err
	}

	// Another program may spell a value differently, so edits are found by comparing two encodings of our own. If the
	// stored value has none, change may still repair it, and all fields count as edited.
	var before [][]byte
	if unedited, err := encodeStruct(h, p, (*marshal.HashLayout).Encode); err == nil {
		defer freeHashUpdate(unedited)
		before = unedited.Pairs
	}
	if err := change(); err != nil {
		return false, err
	}
	after, err := encodeStruct(h, p, (*marshal.HashLayout).Encode)
	if err != nil {
		return false, err
	}
	defer freeHashUpdate(after)

	a := structChanges(stored.parts, before, after)
	a.Key = h.key()
	written, err = command.Value(ctx, h.tgt, command.HSetWith, a.Key, a)
	u.hasLost = !written
	u.wrote = written && len(a.Pairs)+len(a.Removed) > 0
	return written, err
}

// readStruct waits until u may run, and reads the stored fields into pairs and into the struct v.
func (u *update) readStruct(ctx context.Context, v reflect.Value, pairs *operands) error {
	h := &u.handle
	layout, err := marshal.HashLayoutOf(v.Type())
	if err != nil {
		return h.structError(v.Type(), err)
	}
	if err := u.await(ctx); err != nil {
		return err
	}
	found, err := readFields(ctx, h, command.HGetAllForUpdate, layout, pairs)
	if err != nil {
		return err
	}
	if err := u.checkRead(found); err != nil {
		return err
	}
	v.SetZero()
	return h.decodeStruct(layout, pairs.parts, v)
}

// structChanges returns the write that applies the edits from before to after, if the hash still has the fields
// stored. Both stored and before alternate names and values, and before is nil if it is unknown.
func structChanges(stored, before [][]byte, after *marshal.HashUpdate) command.HSetWithArgs {
	a := command.HSetWithArgs{Cond: command.IfPresent, TTL: KeepTTL().ttl, Match: stored, KeepFieldTTLs: true}
	for pair := range slices.Chunk(after.Pairs, 2) {
		name := pair[0]
		_, isStored := valueIn(stored, name)
		if !isStored {
			a.Absent = append(a.Absent, name)
		}

		// A missing field is written even if it is not edited, so that the removals cannot empty the hash.
		old, wasSet := valueIn(before, name)
		if !isStored || !wasSet || !bytes.Equal(old, pair[1]) {
			a.Pairs = append(a.Pairs, pair...)
		}
	}
	for _, name := range after.Removed {
		_, isStored := valueIn(stored, name)
		_, wasSet := valueIn(before, name)
		if !isStored {
			a.Absent = append(a.Absent, name)
		} else if wasSet || before == nil {
			a.Removed = append(a.Removed, name)
		}
	}
	return a
}

// valueIn returns the value of the named field in pairs, which alternates names and values.
func valueIn(pairs [][]byte, name []byte) (value []byte, ok bool) {
	for pair := range slices.Chunk(pairs, 2) {
		if bytes.Equal(pair[0], name) {
			return pair[1], true
		}
	}
	return nil, false
}
