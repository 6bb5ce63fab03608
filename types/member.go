package types

import (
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
// If a value has several spellings, the command runs with the one that is stored; see member_twins.go. Other encodings,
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

	// A read is complete if it finds the values' own encodings, which take precedence over their twins.
	missed := 0
	triesSpellings := spellings != nil && use.has(writes)
	if !triesSpellings {
		r, missed, err = run(h.tgt)
		triesSpellings = spellings != nil && missed > 0 && err == nil
	}
	if triesSpellings {
		call := spelledCall{h.key(), kind, use, o.member.notation(h.descriptor()), spellings}
		err = call.run(ctx, h.tgt, o, func(at *command.Target) (err error) {
			r, missed, err = run(at)
			return err
		})
		if failed(err) {
			return zero, err
		}
	}
	if missed == 0 || err != nil || o.member.typ == nil || o.elems.IsChecked {
		return r, err
	}

	err = checkMiss(ctx, h.tgt, h.keyAt(new(engine.Key)), kind, o, use)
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

// checkMiss returns an error if the members in o may exist with encodings that cannot be listed.
func checkMiss(
	ctx context.Context, at *command.Target, key *engine.Key, kind engine.Kind, o *operands, use memberUse,
) error {
	err := checkSample(ctx, at, key, kind, o.member)
	if err == nil || o.member.text == nil || !errors.Is(err, ErrDecode) {
		return err
	}

	// No member is returned as a value that decoding would change, such as one with a struct in an interface.
	for i := 0; i < len(o.parts); i += use.step() {
		if o.member.check(key, o.parts[i]) == nil {
			return err
		}
	}
	return nil
}

// checkAdd returns an error if one of the members in o is missing, but may exist with another encoding.
func checkAdd(
	ctx context.Context, at *command.Target, key *engine.Key, kind engine.Kind, o *operands, use memberUse,
) error {
	sampleErr := checkMiss(ctx, at, key, kind, o, use)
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
