package types

import (
	"context"
	"errors"
	"reflect"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/store"
)

// This file keeps a look-up from missing a member only because it was stored with other fields.
//
// A set, a sorted set and a hash find a member by its encoding. So a miss counts only if the type can find one sampled
// member of the collection. A call that adds a member samples first, because it could otherwise store a second encoding
// of an existing member.

// A memberType is the type of members in MessagePack. It is nil for other formats, which need no sample.
type memberType = reflect.Type

func memberTypeOf[T any](h *rawHandle) memberType {
	if !h.descriptor().isSampled() {
		return nil
	}
	return reflect.TypeFor[T]()
}

func elemTypeOf(t memberType) engine.ElemType { return engine.ElemType(msgpack.TypeID(t)) }

// keyFor returns the handle's key for a command that adds or looks for the values in o, which may be nil. A command in
// the process then sets o.elems.IsChecked.
func (h *rawHandle) keyFor(o *operands) engine.Key {
	return engine.Key{B: unsafe.Slice(h.data, h.bits&lengthMask), Hash: h.hash, DB: h.tgt.DB, Elems: h.elemsOf(o)}
}

func (h *rawHandle) elemsOf(o *operands) *engine.Elems {
	if o == nil || o.member == nil || h.tgt.Remote != nil { // a remote transaction retains the key after the call
		return nil
	}
	o.elems.Type = elemTypeOf(o.member)
	return &o.elems
}

// checkMiss returns err, the error of a look-up of the members in o, which may be nil. If that has missed one, it
// returns an error unless their type can find the members of the collection.
func (h *rawHandle) checkMiss(ctx context.Context, kind engine.Kind, o *operands, missed bool, err error) error {
	if o == nil || o.member == nil || o.elems.IsChecked || !missed || err != nil {
		return err
	}
	return checkSample(ctx, h.tgt, h.keyAt(new(engine.Key)), kind, o.member)
}

// checkPartialMiss is like checkMiss for a write that has missed the given number of the members in o. If it has found
// others, it has taken effect, so the end of ctx during the sample is not an error.
func (h *rawHandle) checkPartialMiss(ctx context.Context, kind engine.Kind, o *operands, missed int, err error) error {
	if missed == 0 || err != nil {
		return err
	}
	err = h.checkMiss(ctx, kind, o, true, nil)
	if err != nil && missed < len(o.parts) && errors.Is(err, ctx.Err()) {
		return nil
	}
	return err
}

// addMembers calls run, which runs a command with the key h.keyFor(o), unless checkAdd fails for each step-th of parts.
// o may be nil. If addMembers calls run twice, the first call has had no effect.
func (h *rawHandle) addMembers(
	ctx context.Context, kind engine.Kind, o *operands, parts [][]byte, step int, run func() error,
) error {
	if o == nil || o.member == nil {
		return run()
	}
	if h.tgt.Remote == nil {
		o.elems.MustBeSampled = true
		if err := run(); err == nil || !errors.Is(err, engine.ErrUnchecked) {
			return err
		}
		o.elems.MustBeSampled = false
	}
	if err := checkAdd(ctx, h.tgt, h.keyAt(new(engine.Key)), kind, o.member, parts, step); err != nil {
		return err
	}
	return run()
}

// checkAdd returns an error if adding each step-th of parts could add a member that exists with another encoding.
func checkAdd(
	ctx context.Context, at *command.Target, key *engine.Key, kind engine.Kind, t memberType, parts [][]byte, step int,
) error {
	sampleErr := checkSample(ctx, at, key, kind, t)
	if sampleErr == nil || !errors.Is(sampleErr, ErrDecode) {
		return sampleErr
	}

	// The collection may have members of both types, and the existing ones can still be updated.
	for i := 0; i < len(parts); i += step {
		found, err := hasMember(ctx, at, *key, kind, parts[i])
		if err != nil {
			return err
		}
		if !found {
			return sampleErr
		}
	}
	return nil
}

func hasMember(ctx context.Context, at *command.Target, key engine.Key, kind engine.Kind, member []byte) (bool, error) {
	switch kind {
	case engine.Set:
		return command.Value(ctx, at, command.SIsMember, key, command.MemberArgs{Key: key, Member: member})
	case engine.Hash:
		return command.Value(ctx, at, command.HExists, key, command.FieldArgs{Key: key, Field: member})
	}
	score, err := command.Value(ctx, at, command.ZScore, key, command.MemberArgs{Key: key, Member: member})
	return score.OK, err
}

// check returns an error unless the type can find the members of each source. Those of a sorted set may be sets.
func (s sources) check(ctx context.Context) error {
	if s.member == nil {
		return nil
	}
	for _, key := range s.keys {
		err := sample(ctx, s.at, &key, s.kind, s.member)
		if s.kind == engine.ZSet && errors.Is(err, store.ErrWrongType) {
			err = sample(ctx, s.at, &key, engine.Set, s.member)
		}
		if !isInconclusive(err) {
			return err
		}
	}
	return nil
}
