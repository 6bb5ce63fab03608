package types

import (
	"bytes"
	"context"
	"errors"
	"hash/maphash"
	"sync/atomic"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/store"
)

// This file reads one member of a collection, and checks that a type can find it.

// passed has the fingerprints of recent checks that have succeeded, by the hash of the key. In the process, one covers
// the type and the sampled member, so it only saves decoding that member again after another writer has added one. For
// a remote store it covers the type, the key and the current second, and saves the round trip.
var (
	passed     [1024]atomic.Uint64
	passedSeed = maphash.MakeSeed()
)

func passedAt(key *engine.Key) *atomic.Uint64 { return &passed[key.Hash%uint64(len(passed))] }

func typeID(t memberType) uint64 { return uint64(uintptr(msgpack.TypeID(t))) }

// checkSample returns ErrDecode if a sample shows that the type t cannot find the members of the collection at key.
func checkSample(ctx context.Context, at *command.Target, key *engine.Key, kind engine.Kind, t memberType) error {
	if err := sample(ctx, at, key, kind, t); !isInconclusive(err) {
		return err
	}
	return nil
}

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
func sample(ctx context.Context, at *command.Target, key *engine.Key, kind engine.Kind, t memberType) (err error) {
	if at.Remote != nil {
		return sampleRemote(ctx, at, key, kind, t)
	}
	if command.IsChecked(ctx, at, *key, kind, elemTypeOf(t)) {
		return nil
	}
	command.Check(ctx, at, key, kind, elemTypeOf(t), func() (passed, all bool) {
		var member []byte
		member, err = peek(ctx, at, key, kind)
		if err != nil || member == nil {
			return false, false
		}
		err = checkLocalMember(key, t, member)
		return err == nil, false
	})
	return err
}

func sampleRemote(ctx context.Context, at *command.Target, key *engine.Key, kind engine.Kind, t memberType) (err error) {
	oncePerSecond(at, key, t, func() bool {
		var member []byte
		member, err = peek(ctx, at, key, kind)
		if err != nil || member == nil {
			return false
		}
		err = checkMember(key, t, member)
		return err == nil
	})
	return err
}

// oncePerSecond calls check, which samples a remote key, unless a sample has passed in the current second.
func oncePerSecond(at *command.Target, key *engine.Key, t memberType, check func() bool) {
	client, _ := at.Client()
	second := client.Clock().Now().Unix()
	words := [...]uint64{uint64(uintptr(unsafe.Pointer(client))), uint64(key.DB), key.Hash, typeID(t), uint64(second)}
	fingerprint := maphash.Comparable(passedSeed, words)
	if passedAt(key).Load() == fingerprint {
		return
	}

	// The caller may be about to store members of its type, which outdates another type's fingerprint.
	passedAt(key).Store(0)
	if check() && at.Tx == nil { // a transaction may have seen a member that it never commits
		passedAt(key).Store(fingerprint)
	}
}

// peek returns a copy of one member of the collection, or nil.
func peek(ctx context.Context, at *command.Target, key *engine.Key, kind engine.Kind) (member []byte, err error) {
	err = command.Peek(ctx, at, *key, kind, func(b []byte) error {
		member = bytes.Clone(b)
		return nil
	})
	return member, err
}

// checkLocalMember is like checkMember, but uses and updates passed.
func checkLocalMember(key *engine.Key, t memberType, member []byte) error {
	fingerprint := maphash.Bytes(passedSeed, member) ^ typeID(t)
	if passedAt(key).Load() == fingerprint {
		return nil
	}
	if err := checkMember(key, t, member); err != nil {
		return err
	}
	passedAt(key).Store(fingerprint)
	return nil
}

// checkMember returns ErrDecode unless the type t can find member. No lock may be held.
func checkMember(key *engine.Key, t memberType, member []byte) error {
	if msgpack.IsRegular(member, t) {
		return nil
	}
	if err := msgpack.CheckMember(member, t); err != nil {
		return &valueError{kind: ErrDecode, key: string(key.B), typ: t, cause: err, member: true}
	}
	return nil
}
