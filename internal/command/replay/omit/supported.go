package omit

import (
	"context"
	"errors"
	"slices"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/replay"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/rdbfile"
	"github.com/residedb/reside/persist/rdb"
)

// This file handles omitted keys that the commands of supported types can change: sets with member TTLs, and Roaring
// bitmaps that are too large. SADD or SETBIT would create such a key with a part of its value, so a suspicion is not
// enough. Each is tracked, with its database, through the commands that move or delete it:
//
//	SADD, SETBIT, BITFIELD        The command is skipped.
//	SMOVE                         A member may take its TTL along, so the destination is omitted too.
//	SUNIONSTORE, BITOP, SORT...   The result cannot be computed, so the command fails with ErrOmitted.
//
// The copy cannot tell when a set loses its last TTL or its last member. The set remains omitted until it is deleted.

// ErrSkipped is returned for a command that has left a key omitted. It is not a failure.
var ErrSkipped = errors.New("omit: command skipped, because its key is omitted")

// A location is the database and the name of a key.
type location struct {
	db   int
	name string
}

func locationOf(k engine.Key) location { return location{k.DB, string(k.B)} }

// A change is an entry of the undo log of Keys.tracked.
type change struct {
	location
	old string
}

// AddItem is like Add for an item that an RDB reader has not loaded.
func (o *Keys) AddItem(s rdbfile.Skipped) bool {
	kind, supported := s.SupportedKind()
	switch {
	case !supported:
		return o.Add([]byte(s.Key))
	case o.Needs != nil && o.Needs(s.DB, []byte(s.Key), rdb.Kind(kind)), !o.Add([]byte(s.Key)):
		return false
	case o.Limit > 0 && len(o.tracked) >= o.Limit:
		o.Untracked = true
	default:
		o.track(location{s.DB, s.Key}, s.What)
	}
	return true
}

// track records why the key at l is omitted, or with "" that it is not.
func (o *Keys) track(l location, what string) {
	if old := o.tracked[l]; old != what {
		o.changes = append(o.changes, change{l, old})
		o.put(l, what)
	}
}

func (o *Keys) put(l location, what string) {
	if what == "" {
		delete(o.tracked, l)
		return
	}
	if o.tracked == nil {
		o.tracked = map[location]string{}
	}
	o.tracked[l] = what
}

// Commit makes the changes to o permanent. The caller must call it after each transaction that has committed.
func (o *Keys) Commit() { o.changes = nil }

// Rollback undoes the changes since Commit, as far as they could make a later command wrong.
func (o *Keys) Rollback() {
	for _, c := range slices.Backward(o.changes) {
		o.put(c.location, c.old)
	}
	o.changes = nil
}

// extends reports whether the named command changes a set or a bitmap, and creates it if it is missing.
func extends(name []byte) bool { return is(name, "sadd", "saddex", "setbit", "bitfield") }

// combines reports whether the named command stores a value that it computes from sets or bitmaps.
func combines(name []byte) bool {
	return is(name, "sunionstore", "sinterstore", "sdiffstore", "zunionstore", "zinterstore", "zdiffstore", "sort",
		"bitop", "bitroarop")
}

func relocates(name []byte) bool { return is(name, "rename", "renamenx", "copy", "move") }

// affectsTracked reports whether the command argv must be run with doTracked.
func (o *Keys) affectsTracked(argv [][]byte) bool {
	name := argv[0]
	switch {
	case replay.SetsMemberTTL(argv):
		return true
	case len(o.tracked) == 0 && !o.Untracked:
		return false
	case is(name, "swapdb", "flushdb", "flushall"):
		return true
	}
	matters := extends(name) || combines(name) || relocates(name) || is(name, "smove", "del", "unlink")
	return matters && slices.ContainsFunc(argv[1:], o.Has)
}

// doTracked runs a command for which affectsTracked is true.
func (o *Keys) doTracked(ctx context.Context, run *replay.Runner, tx *engine.Tx, argv [][]byte) error {
	_, keys, err := run.KeysInDatabases(argv)
	if err != nil {
		return err
	}
	name := argv[0]
	if replay.SetsMemberTTL(argv) {
		return o.omitAs(tx, keys[0], rdbfile.WhatMemberTTL)
	}
	if len(keys) == 0 {
		return o.doDatabases(ctx, run, tx, argv)
	}
	what, err := o.reasons(tx, keys, !relocates(name) && !is(name, "del", "unlink"))
	if err != nil {
		return err
	}

	last := len(keys) - 1
	switch {
	case extends(name):
		if what[0] == rdbfile.WhatMemberTTL && !is(name, "sadd", "saddex") {
			o.track(locationOf(keys[0]), "") // the set has lost its last member
		} else if what[0] != "" {
			return ErrSkipped
		}
	case is(name, "smove") && what[0] != "":
		return o.omitAs(tx, keys[1], what[0])
	case is(name, "smove") && what[1] != "":
		return run.Do(ctx, tx, [][]byte{[]byte("SREM"), argv[1], argv[3]})
	case relocates(name) && what[0] != "":
		if !is(name, "copy") {
			o.track(locationOf(keys[0]), "")
		}
		return o.omitAs(tx, keys[1], what[0])
	case relocates(name):
		o.track(locationOf(keys[1]), "")
	case combines(name) && last > 0:
		dest := 0
		if is(name, "sort") {
			dest = last
		}
		sources := slices.Delete(what, dest, dest+1)
		if reason := slices.Max(sources); reason != "" {
			if err := o.omitAs(tx, keys[dest], reason); err != ErrSkipped {
				return err
			}
			return ErrOmitted
		}
		o.track(locationOf(keys[dest]), "")
	case is(name, "del", "unlink"):
		for _, k := range keys {
			o.track(locationOf(k), "")
		}
	}
	return o.doSuspected(ctx, run, tx, argv)
}

// reasons returns why each key is omitted, or "" if it is not tracked. If the command needs the values, and a missing
// key may be omitted without being tracked, reasons returns ErrOmitted.
func (o *Keys) reasons(tx *engine.Tx, keys []engine.Key, needsValues bool) ([]string, error) {
	defer replaying(tx)()
	what := make([]string, len(keys))
	for i, k := range keys {
		e, err := tx.LookupNoEffects(k)
		if err != nil {
			return nil, err
		}
		if e != nil { // a command such as SET has replaced it
			o.track(locationOf(k), "")
			continue
		}
		what[i] = o.tracked[locationOf(k)]
		if what[i] == "" && o.Untracked && needsValues {
			return nil, ErrOmitted
		}
	}
	return what, nil
}

// omitAs deletes and tracks k, which the server has given the unsupported value that what describes. It returns
// ErrSkipped or, if k may not be omitted, an *rdb.UnsupportedError.
func (o *Keys) omitAs(tx *engine.Tx, k engine.Key, what string) error {
	item := rdbfile.Skipped{What: what, DB: k.DB, Key: string(k.B)}
	if !o.AddItem(item) {
		return &rdb.UnsupportedError{File: "command", Skipped: rdb.Skipped(item), CanSkip: true}
	}
	defer replaying(tx)()
	if _, err := tx.Delete(k); err != nil {
		return err
	}
	return ErrSkipped
}

// doDatabases runs SWAPDB, FLUSHDB or FLUSHALL. O(tracked keys).
func (o *Keys) doDatabases(ctx context.Context, run *replay.Runner, tx *engine.Tx, argv [][]byte) error {
	if err := run.Do(ctx, tx, argv); err != nil {
		return err
	}
	swapped := map[int]int{}
	if is(argv[0], "swapdb") {
		a, _ := arg.ParseInt(argv[1])
		b, _ := arg.ParseInt(argv[2])
		swapped = map[int]int{int(a): int(b), int(b): int(a)}
	}
	moved := map[location]string{}
	for l, what := range o.tracked {
		db, isSwapped := swapped[l.db]
		if isSwapped {
			moved[location{db, l.name}] = what
		}
		isFlushed := is(argv[0], "flushall") || (is(argv[0], "flushdb") && l.db == run.DB())
		if isSwapped || isFlushed {
			o.track(l, "")
		}
	}
	for l, what := range moved {
		o.track(l, what)
	}
	return nil
}
