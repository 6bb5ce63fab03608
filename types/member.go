package types

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// This file runs the commands that add or look for members, which a set, a sorted set and a hash find by their bytes.
//
// If a value has several spellings, the command runs in a transaction, with the one that is stored. Other encodings,
// such as that of a struct with other fields, cannot be listed. So a miss counts only if the type can find the members
// of the collection; see member_sample.go. A call that adds a member in MessagePack checks first, because it could
// otherwise store a second encoding of an existing member.

// A memberUse describes what a command does with its members. The zero value only reads.
type memberUse uint8

const (
	reads   memberUse = 0
	writes  memberUse = 1 << 0
	adds              = writes | 1<<1
	removes           = writes | 1<<2
	takes             = writes | 1<<3 // an error after the command would lose its result, so the check comes first
	inPairs memberUse = 1 << 4        // the members alternate with values
)

func (u memberUse) has(flags memberUse) bool { return u&flags == flags }

// step returns the distance between two members in the parts of a command.
func (u memberUse) step() int { return 1 + countIf(u.has(inPairs)) }

func countIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

// keyFor returns the handle's key for a command that adds or looks for the values in o, which may be nil. A command in
// the process then sets o.elems.IsChecked.
func (h *rawHandle) keyFor(o *operands) engine.Key {
	return engine.Key{B: unsafe.Slice(h.data, h.bits&lengthMask), Hash: h.hash, DB: h.tgt.DB, Elems: h.elemsOf(o)}
}

func (h *rawHandle) elemsOf(o *operands) *engine.Elems {
	if o == nil || o.member.typ == nil || h.tgt.Remote != nil { // a remote transaction retains the key after the call
		return nil
	}
	o.elems.Type = o.member.id()
	return &o.elems
}

// A memberCommand runs a command at a target, with the key from keyFor and the current parts of the call's operands. It
// returns the result, and a positive number if it has missed members; for a write, that is their exact number. If it is
// called again, the earlier call has had no effect.
type memberCommand[R any] = func(at *command.Target) (result R, missed int, err error)

// withMembers calls run for the members in o, and frees o. It does nothing if there are none.
func withMembers[R any](
	ctx context.Context, h *rawHandle, kind engine.Kind, use memberUse, o *operands, run memberCommand[R],
) (r R, err error) {
	defer o.free()
	if ok, err := o.ready(ctx); !ok {
		return r, err
	}
	return runMembers(ctx, h, kind, use, o, run)
}

// withMember is like withMembers for one member, which run must get from [operand.name].
func withMember[R any](
	ctx context.Context, h *rawHandle, kind engine.Kind, use memberUse, member operand, run memberCommand[R],
) (r R, err error) {
	defer member.free()
	if err := member.err(); err != nil {
		return r, err
	}
	o := member.pooled
	if use == reads && o != nil && o.member.typ != nil { // a look-up in MessagePack saves a call
		r, missed, err := run(h.tgt)
		if missed == 0 || err != nil || o.elems.IsChecked {
			return r, err
		}
		return r, checkSample(ctx, h.tgt, h.keyAt(new(engine.Key)), kind, o.member)
	}
	return runMembers(ctx, h, kind, use, o, run)
}

// runMembers implements withMembers. o is nil for a single string, and has no parts for another single member.
func runMembers[R any](
	ctx context.Context, h *rawHandle, kind engine.Kind, use memberUse, o *operands, run memberCommand[R],
) (r R, err error) {
	isSampled := o != nil && o.member.typ != nil && o.member.text == nil
	if !isSampled && (o == nil || h.descriptor().hasOneEncoding()) {
		r, _, err = run(h.tgt)
		return r, err
	}

	var spellings [][][]byte
	checksFirst := use.has(adds) || use.has(takes)
	if !isSampled {
		if h.descriptor() == customDescriptor {
			o.member = textTypeOf(h.customCodecs()[0])
		}
		spellings = o.spellings(o.member.notation(h.descriptor()), use, false)

		// Consumers that only pop may share JSON and Text with any program, so additions are not refused.
		checksFirst = o.member.text != nil && use.has(takes)
	}
	if checksFirst && h.tgt.Remote == nil && spellings == nil {
		o.elems.MustBeSampled = true
		if r, _, err = run(h.tgt); err == nil || !errors.Is(err, engine.ErrUnchecked) {
			return r, err
		}
		o.elems.MustBeSampled = false
	}
	var zero R
	if checksFirst {
		if err := checkAdd(ctx, h.tgt, h.keyAt(new(engine.Key)), kind, o, use); err != nil {
			return zero, err
		}
	}

	// A read needs no transaction if it finds the values' own encodings, which take precedence over their twins.
	missed := 0
	needsTx := spellings != nil && use.has(writes)
	if !needsTx {
		r, missed, err = run(h.tgt)
		needsTx = spellings != nil && missed > 0 && err == nil
	}
	if needsTx {
		err = h.tgt.Transact(ctx, h.key(), !use.has(writes), func(at *command.Target) error {
			return runAsStored(ctx, at, h.key(), kind, use, o, spellings, func() (err error) {
				r, missed, err = run(at)
				return err
			})
		})
		if failed(err) {
			return zero, err
		}
	}
	if missed == 0 || err != nil || o.member.typ == nil || o.elems.IsChecked {
		return r, err
	}

	err = checkSample(ctx, h.tgt, h.keyAt(new(engine.Key)), kind, o.member)
	hasWritten := use.has(writes) && missed < len(o.parts)
	if hasWritten && errors.Is(err, ctx.Err()) { // the context's error would claim that nothing has changed
		return r, nil
	}
	return r, err
}

// spellings returns the spellings of each member in o, beginning with its own encoding. If no member has a second one,
// the result is nil, unless isNeeded is true.
func (o *operands) spellings(n notation, use memberUse, isNeeded bool) (all [][][]byte) {
	if len(o.parts) == 0 {
		o.parts = append(o.parts, o.buf)
	}
	for i := 0; i < len(o.parts) && !isNeeded; i += use.step() {
		isNeeded = n.others(o.parts[i]) != nil
	}
	for i := 0; i < len(o.parts) && isNeeded; i += use.step() {
		all = append(all, slices.Insert(n.others(o.parts[i]), 0, o.parts[i]))
	}
	return all
}

// runAsStored replaces each member in o with the spelling that is stored, and calls run. If that removes a member,
// runAsStored also removes its twins. at must be in a transaction.
func runAsStored(
	ctx context.Context, at *command.Target, key engine.Key, kind engine.Kind, use memberUse,
	o *operands, spellings [][][]byte, run func() error,
) error {
	stored, err := command.Stored(ctx, at, key, kind, slices.Concat(spellings...))
	if err != nil {
		return err
	}

	chosen := make(map[string][]byte)  // by each spelling of the earlier members, so that one value counts once
	twins := make(map[string][][]byte) // the other stored spellings, by the chosen one
	var withTwins [][]byte
	for i, all := range spellings {
		existing := slices.DeleteFunc(slices.Clone(all), func(b []byte) bool { return !stored[string(b)] })
		earlier := slices.IndexFunc(all, func(b []byte) bool { return chosen[string(b)] != nil })
		name := all[0]
		switch {
		case earlier >= 0 && (len(existing) == 0 || use.has(removes)):
			name = chosen[string(all[earlier])]
		case len(existing) > 0:
			name = existing[0]
		}
		for _, b := range all {
			chosen[string(b)] = name
		}
		o.parts[i*use.step()] = name
		if len(o.scored) > 0 {
			o.scored[i].Member = name
		}

		existing = slices.DeleteFunc(existing, func(b []byte) bool { return bytes.Equal(b, name) })
		if len(existing) > 0 {
			withTwins = append(withTwins, name)
			twins[string(name)] = append(twins[string(name)], existing...)
		}
	}
	if err := run(); err != nil || !use.has(writes) || len(withTwins) == 0 {
		return err
	}

	// The use does not tell whether a member is gone, because a TTL in the past also removes it.
	remaining, err := command.Stored(ctx, at, key, kind, withTwins)
	if err != nil {
		return err
	}
	var obsolete [][]byte
	for _, name := range withTwins {
		if !remaining[string(name)] {
			obsolete = append(obsolete, twins[string(name)]...)
		}
	}
	return command.RemoveMembers(ctx, at, key, kind, obsolete)
}

// checkAdd returns an error if one of the members in o is missing, but may exist with another encoding.
func checkAdd(
	ctx context.Context, at *command.Target, key *engine.Key, kind engine.Kind, o *operands, use memberUse,
) error {
	sampleErr := checkSample(ctx, at, key, kind, o.member)
	if sampleErr == nil || !errors.Is(sampleErr, ErrDecode) {
		return sampleErr
	}

	// The collection may have members of both types, and the existing ones can still be updated.
	spellings := o.spellings(o.member.notation(0), use, true)
	stored, err := command.Stored(ctx, at, *key, kind, slices.Concat(spellings...))
	if err != nil {
		return err
	}
	for _, all := range spellings {
		if !slices.ContainsFunc(all, func(b []byte) bool { return stored[string(b)] }) {
			return sampleErr
		}
	}
	return nil
}

// check returns an error unless the type can find the members of each source. Those of a sorted set may be sets.
func (s sources) check(ctx context.Context) error {
	if !s.descriptor.isSampled() {
		return nil
	}
	for _, key := range s.keys {
		err := sample(ctx, s.at, &key, s.kind, memberType{typ: s.member})
		if s.kind == engine.ZSet && errors.Is(err, store.ErrWrongType) {
			err = sample(ctx, s.at, &key, engine.Set, memberType{typ: s.member})
		}
		if !isInconclusive(err) {
			return err
		}
	}
	return nil
}
