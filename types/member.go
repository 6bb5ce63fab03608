package types

import (
	"bytes"
	"context"
	"errors"
	"hash/maphash"
	"reflect"
	"sync/atomic"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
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

// checkMiss returns err, the error of a look-up. If that has missed a member, it returns an error unless the type t can
// find the members of the collection.
func (h *rawHandle) checkMiss(ctx context.Context, kind engine.Kind, t memberType, missed bool, err error) error {
	if t == nil || !missed || err != nil {
		return err
	}
	return checkSample(ctx, h.tgt, h.keyAt(new(engine.Key)), kind, t)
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

// checkSources returns an error unless the type can find the members of each source. Those of a sorted set may be sets.
func (h *rawHandle) checkSources(ctx context.Context, from sources) error {
	if from.member == nil {
		return nil
	}
	for _, key := range from.keys {
		err := sample(ctx, h.tgt, &key, from.kind, from.member)
		if from.kind == engine.ZSet && errors.Is(err, store.ErrWrongType) {
			err = sample(ctx, h.tgt, &key, engine.Set, from.member)
		}
		if !isInconclusive(err) {
			return err
		}
	}
	return nil
}

// checkSample returns ErrDecode if a sample shows that the type t cannot find the members of the collection at key.
func checkSample(ctx context.Context, at *command.Target, key *engine.Key, kind engine.Kind, t memberType) error {
	if at.Tx == nil && at.Remote == nil {
		if guard, collection, ok := at.Engine.Acquire(ctx, key, kind, 0); ok {
			member := command.MemberOf(collection)
			fingerprint := maphash.Bytes(memberSeed, member) ^ uint64(uintptr(msgpack.TypeID(t)))
			if member == nil || passedAt(key).Load() == fingerprint {
				guard.Cancel() // the sample is not returned, so it is no access, and need not be durable
				return nil
			}
			member = cloneBytes(member)
			guard.Cancel()
			return checkAndRemember(key, t, member, fingerprint)
		}
	}
	if err := sample(ctx, at, key, kind, t); !isInconclusive(err) {
		return err
	}
	return nil
}

// passed has the fingerprints of recent checks that have succeeded, by the hash of the key. In the process, one covers
// the type and the sampled member, so it only saves decoding that member again. For a remote store it covers the type,
// the key and the current second, and saves the round trip.
var passed [1024]atomic.Uint64

func passedAt(key *engine.Key) *atomic.Uint64 { return &passed[key.Hash%uint64(len(passed))] }

func checkAndRemember(key *engine.Key, t memberType, member []byte, fingerprint uint64) error {
	if err := checkMember(key, t, member); err != nil {
		return err
	}
	passedAt(key).Store(fingerprint)
	return nil
}

var memberSeed = maphash.MakeSeed()

// isInconclusive reports whether err, the result of sample, must not fail the call. The call's own command reports a
// wrong type, and may be permitted although the one for the sample is not.
func isInconclusive(err error) bool {
	if err == nil {
		return true
	}
	var reply arg.Error
	isDenied := errors.As(err, &reply) && reply.Code == "NOPERM"
	return isDenied || errors.Is(err, store.ErrWrongType) || errors.Is(err, errors.ErrUnsupported)
}

// sample is like checkSample, but also returns the errors that are inconclusive.
func sample(ctx context.Context, at *command.Target, key *engine.Key, kind engine.Kind, t memberType) error {
	if at.Remote != nil {
		return sampleRemote(ctx, at, key, kind, t)
	}
	_, err := peek(ctx, at, key, kind, t)
	return err
}

// peek checks one member of the collection, and reports whether there is one.
func peek(ctx context.Context, at *command.Target, key *engine.Key, kind engine.Kind, t memberType) (bool, error) {
	var member []byte
	err := command.Peek(ctx, at, *key, kind, func(b []byte) error {
		member = bytes.Clone(b)
		return nil
	})
	if err != nil || member == nil {
		return false, err
	}
	return true, checkMember(key, t, member)
}

func sampleRemote(ctx context.Context, at *command.Target, key *engine.Key, kind engine.Kind, t memberType) error {
	client, _ := at.Client()
	words := [...]uint64{
		uint64(uintptr(unsafe.Pointer(client))), uint64(key.DB), key.Hash,
		uint64(uintptr(msgpack.TypeID(t))), uint64(client.Clock().Now().Unix()),
	}
	fingerprint := maphash.Comparable(memberSeed, words)
	entry := passedAt(key)
	if entry.Load() == fingerprint {
		return nil
	}

	// The caller may be about to store members of its type, which outdates another type's entry.
	entry.Store(0)
	found, err := peek(ctx, at, key, kind, t)
	if found && err == nil && at.Tx == nil { // a transaction may have seen a member that it never commits
		entry.Store(fingerprint)
	}
	return err
}

func checkMember(key *engine.Key, t memberType, member []byte) error {
	if msgpack.IsRegular(member, t) {
		return nil
	}
	if err := msgpack.CheckMember(member, t); err != nil {
		return &valueError{kind: ErrDecode, key: string(key.B), typ: t, cause: err, member: true}
	}
	return nil
}
