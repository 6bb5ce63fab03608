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

// This file checks that a type can find the members of a collection. It reads one of them, unless the collection is in
// the process and one member proves nothing about the others.

// passed has the fingerprints of recent samples of remote keys that have passed, by the hash of the key. One covers the
// type, the key and the current second, and saves the round trip.
var (
	passed     [1024]atomic.Uint64
	passedSeed = maphash.MakeSeed()
)

// checkSample returns ErrDecode if a sample shows that the type t cannot find the members of the collection at key.
func checkSample(ctx context.Context, at *command.Target, key *engine.Key, kind engine.Kind, t memberType) error {
	if err := sample(ctx, at, key, kind, t); !isInconclusive(err) {
		return err
	}
	return nil
}

// isInconclusive reports whether err, the result of a check, must not fail the call. The call's own command reports a
// wrong type, and may be permitted although the one for the check is not.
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
		oncePerSecond(at, key, t, func() (passed bool) {
			passed, err = checkOne(ctx, at, key, kind, t)
			return passed
		})
		return err
	}
	if command.IsChecked(ctx, at, *key, kind, t.id()) {
		return nil
	}
	command.Check(ctx, at, key, kind, t.id(), func() (passed, all bool) {
		coverage := command.CheckedEarlier
		if t.text != nil || !msgpack.HasFixedFields(t.typ) {
			coverage, err = command.CheckMembers(ctx, at, *key, kind, t.id(), func(b []byte) error { return t.check(key, b) })
		}
		if err != nil || coverage == command.CheckedNow {
			return err == nil, true
		}
		passed, err = checkOne(ctx, at, key, kind, t)
		return passed && coverage != command.CheckedInPart, false
	})
	return err
}

// oncePerSecond calls check, which samples a remote key, unless a sample has passed in the current second.
func oncePerSecond(at *command.Target, key *engine.Key, t memberType, check func() bool) {
	client, _ := at.Client()
	second := client.Clock().Now().Unix()
	words := [...]uint64{uint64(uintptr(unsafe.Pointer(client))), uint64(key.DB), key.Hash, uint64(uintptr(t.id())), uint64(second)}
	fingerprint := maphash.Comparable(passedSeed, words)
	slot := &passed[key.Hash%uint64(len(passed))]
	if slot.Load() == fingerprint {
		return
	}

	// The caller may be about to store members of its type, which outdates another type's fingerprint.
	slot.Store(0)
	if check() && at.Tx == nil { // a transaction may have seen a member that it never commits
		slot.Store(fingerprint)
	}
}

// checkOne checks one member of the collection. passed is false if there is none.
func checkOne(ctx context.Context, at *command.Target, key *engine.Key, kind engine.Kind, t memberType) (passed bool, err error) {
	var member []byte
	err = command.Peek(ctx, at, *key, kind, func(b []byte) error {
		member = bytes.Clone(b)
		return nil
	})
	if err != nil || member == nil {
		return false, err
	}
	err = t.check(key, member)
	return err == nil, err
}
