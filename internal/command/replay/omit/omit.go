// Package omit replays another server's commands on a copy of its data that omits the keys of unsupported types.
//
// An omitted key is missing from the copy. Most commands need no care. A command for one type has succeeded on the
// server, so its key did not have an unsupported type, and DEL, PEXPIREAT, MOVE, SWAPDB and FLUSHDB have the right
// effect on a missing key. These are the exceptions:
//
//	RENAME, COPY    A missing source was omitted, so the destination is deleted.
//	RESTORE         If the payload has an unsupported type, the key is deleted.
//	SET XX          The key existed on the server, so the condition is dropped.
//	SET KEEPTTL     The TTL of an omitted key is not known, so the command fails with ErrOmitted.
//
// All of these are correct for a key that is only suspected of being omitted. The set of omitted keys therefore need
// not be exact, and need not be persisted: after a restart, every key is suspected. Sets with member TTLs need more
// care; see supported.go.
package omit

import (
	"context"
	"errors"
	"hash/maphash"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/replay"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/rdbfile"
	"github.com/residedb/reside/persist/aof"
	"github.com/residedb/reside/persist/rdb"
)

// ErrOmitted is returned for a command whose result may depend on an omitted key.
var ErrOmitted = asynclog.Errorf("the result may depend on a key that was skipped because its type is not supported")

// Keys is a superset of the names of the omitted keys, in any database. The zero value is an empty set. It is not
// safe for concurrent use.
type Keys struct {
	// Allow reports whether a key may be omitted. If it is nil, every key may be.
	Allow func(name []byte) bool
	// Needs reports whether a key of a supported type must not be omitted. If it is nil, Allow alone decides.
	Needs func(db int, name []byte, kind rdb.Kind) bool
	// Limit is the number of names above which the set holds all names. Zero means no limit.
	Limit int
	// Untracked means that keys of supported types may have been omitted without AddItem.
	Untracked bool

	tracked map[location]string // why each key of a supported type is omitted
	changes []change            // to tracked, since Commit
	hashes  map[uint64]struct{}
	all     bool
}

var seed = maphash.MakeSeed()

// Add adds a name to the set and returns true, unless Allow rejects it.
func (o *Keys) Add(name []byte) bool {
	switch {
	case o.Allow != nil && !o.Allow(name):
		return false
	case o.all:
	case o.Limit > 0 && len(o.hashes) >= o.Limit:
		o.AddAll()
	case o.hashes == nil:
		o.hashes = map[uint64]struct{}{}
		fallthrough
	default:
		o.hashes[maphash.Bytes(seed, name)] = struct{}{}
	}
	return true
}

// AddAll adds all names to the set.
func (o *Keys) AddAll() {
	o.hashes = nil
	o.all = true
}

// Has reports whether a key with this name may have been omitted.
func (o *Keys) Has(name []byte) bool {
	if len(o.hashes) == 0 {
		return o.all
	}
	_, ok := o.hashes[maphash.Bytes(seed, name)]
	return ok
}

// Affects reports whether the command argv must be run with Do.
func (o *Keys) Affects(argv [][]byte) bool {
	return len(argv) > 0 && (o.affectsTracked(argv) || o.affectsSuspected(argv))
}

// affectsSuspected reports whether argv is one of the exceptions in the package comment.
func (o *Keys) affectsSuspected(argv [][]byte) bool {
	switch {
	case len(argv) < 3:
		return false
	case is(argv[0], "set"):
		return slices.ContainsFunc(argv[3:], func(w []byte) bool { return is(w, "xx", "keepttl") }) && o.Has(argv[1])
	case is(argv[0], "msetex"):
		return slices.ContainsFunc(argv[2:], isKeepTTL) && slices.ContainsFunc(argv[2:], o.Has)
	case is(argv[0], "rename", "renamenx", "copy"):
		return o.Has(argv[1])
	}
	return is(argv[0], "restore", "restore-asking")
}

func is(word []byte, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return replay.Is(word, name) })
}

func isKeepTTL(word []byte) bool { return replay.Is(word, "keepttl") }

// Do runs in tx a command for which Affects is true. If the command would omit a key that Allow rejects, it returns
// an error that matches rdb.ErrUnsupported. It may also return ErrSkipped.
func (o *Keys) Do(ctx context.Context, run *replay.Runner, tx *engine.Tx, argv [][]byte) error {
	if o.affectsTracked(argv) {
		return o.doTracked(ctx, run, tx, argv)
	}
	return o.doSuspected(ctx, run, tx, argv)
}

func (o *Keys) doSuspected(ctx context.Context, run *replay.Runner, tx *engine.Tx, argv [][]byte) error {
	switch {
	case !o.affectsSuspected(argv):
		return run.Do(ctx, tx, argv)
	case is(argv[0], "set"):
		if slices.ContainsFunc(argv[3:], isKeepTTL) {
			if err := o.Check(tx, engine.KeyOf(argv[1]).In(run.DB())); err != nil {
				return err
			}
		}
		options := slices.DeleteFunc(slices.Clone(argv[3:]), func(w []byte) bool { return is(w, "xx") })
		return run.Do(ctx, tx, slices.Concat(argv[:3], options))
	case is(argv[0], "msetex"):
		return o.msetex(ctx, run, tx, argv)
	case is(argv[0], "restore", "restore-asking"):
		return o.restore(ctx, run, tx, argv)
	}
	_, keys, err := run.KeysInDatabases(argv)
	if err != nil {
		return err
	}
	if err = o.Check(tx, keys[0]); err == ErrOmitted {
		return o.overwrite(tx, keys[1], rdb.ErrUnsupported)
	} else if err != nil {
		return err
	}
	return run.Do(ctx, tx, argv)
}

// msetex runs an MSETEX command that may have the option KEEPTTL.
func (o *Keys) msetex(ctx context.Context, run *replay.Runner, tx *engine.Tx, argv [][]byte) error {
	var keys []engine.Key
	all, err := replay.FilterMSetEx(argv, func(key []byte) bool {
		keys = append(keys, engine.KeyOf(key).In(run.DB()))
		return true
	})
	if err == nil && slices.ContainsFunc(all[2+2*len(keys):], isKeepTTL) {
		err = o.Check(tx, keys...)
	}
	if err != nil {
		return err
	}
	return run.Do(ctx, tx, argv)
}

// restore runs RESTORE, and omits the key if the payload has an unsupported type.
func (o *Keys) restore(ctx context.Context, run *replay.Runner, tx *engine.Tx, argv [][]byte) error {
	err := run.Do(ctx, tx, argv)
	if err != command.ErrBadPayload {
		return err
	}
	var unsupported *rdb.UnsupportedError
	if _, cause := rdb.ReadPayload(argv[3]); !errors.As(cause, &unsupported) || strings.HasPrefix(unsupported.What, "key metadata") {
		return err // the value itself may be supported
	}
	k := engine.KeyOf(argv[1]).In(run.DB())
	if _, ok := rdbfile.Skipped(unsupported.Skipped).SupportedKind(); ok {
		return o.omitAs(tx, k, unsupported.What)
	}
	unsupported.DB = k.DB
	unsupported.Key = string(k.B)
	return o.overwrite(tx, k, unsupported)
}

// overwrite deletes k, which the server has given a value of an unsupported type. It returns the error rejected if
// Allow rejects k.
func (o *Keys) overwrite(tx *engine.Tx, k engine.Key, rejected error) error {
	if !o.Add(k.B) {
		return rejected
	}
	defer replaying(tx)()
	_, err := tx.Delete(k)
	return err
}

// Check returns ErrOmitted if one of the keys may have been omitted.
func (o *Keys) Check(tx *engine.Tx, keys ...engine.Key) error {
	defer replaying(tx)()
	for _, k := range keys {
		switch e, err := tx.LookupNoEffects(k); {
		case err != nil:
			return err
		case e == nil && o.Has(k.B):
			return ErrOmitted
		}
	}
	return nil
}

// Skip records that an unknown command has left the keys with values of unsupported types, or missing. It returns
// aof.ErrUnknown if the copy has one of the keys, because the command may have changed it, or if Allow rejects one.
func (o *Keys) Skip(tx *engine.Tx, keys []engine.Key) error {
	defer replaying(tx)()
	for _, k := range keys {
		switch e, err := tx.LookupNoEffects(k); {
		case err != nil:
			return err
		case e != nil || !o.Add(k.B):
			return aof.ErrUnknown
		}
	}
	return nil
}

// replaying makes expired keys visible in tx, as they are to replayed commands, until the caller calls end.
func replaying(tx *engine.Tx) (end func()) {
	tx.SetReplaying()
	tx.SetNow(replay.NoExpiry)
	return func() { tx.SetNow(0) }
}
