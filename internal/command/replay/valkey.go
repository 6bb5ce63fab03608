package replay

import (
	"context"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist/aof"
)

// This file translates the commands and options that Valkey and Redis 8 propagate and Redis 7 does not have. A server
// propagates a conditional write only if its condition held, so conditions are dropped.

// Expands reports whether the command in argv is MSETEX, CLUSTER, TRIMSLOTS or one of move.go. Runner.Do does not run
// these directly, but expands them into zero or more simpler commands. This has two consequences. The simpler commands
// are atomic as a group only if the caller passes its own transaction to Do, and the Runner.Before hook is not called
// for the original command.
func Expands(argv [][]byte) bool {
	if movesElements(argv) || isMoveReplace(argv) {
		return true
	}
	return len(argv) > 0 && (Is(argv[0], "msetex") || Is(argv[0], "cluster") || Is(argv[0], "trimslots"))
}

// plainSet returns the SET command in argv without the options that compare the old value, such as IFEQ.
func plainSet(argv [][]byte) [][]byte {
	for i := 3; i+1 < len(argv); i++ {
		if command.Comparison(argv[i]) != command.Always {
			argv = slices.Concat(argv[:i], argv[i+2:])
			i--
		}
	}
	return argv
}

// plainHSetEx returns the HSETEX command in argv without Valkey's NX and XX options, and with its PXAT time clamped
// to the latest that Redis allows.
func plainHSetEx(argv [][]byte) [][]byte {
	for i := 2; i+1 < len(argv) && !Is(argv[i], "fields"); i++ {
		switch {
		case isCondition(argv[i]):
			argv = slices.Concat(argv[:i], argv[i+1:])
			i--
		case Is(argv[i], "pxat"):
			argv = clampDeadline(argv, i+1)
		}
	}
	return argv
}

func isCondition(word []byte) bool { return Is(word, "nx") || Is(word, "xx") }

// clampDeadline returns argv with argv[i], an expiration time for hash fields, clamped to the latest time that
// Redis allows. Valkey has no such limit, so its commands may exceed it.
func clampDeadline(argv [][]byte, i int) [][]byte {
	if at, ok := arg.ParseInt(argv[i]); ok && at > command.MaxFieldDeadline {
		argv = slices.Clone(argv)
		argv[i] = strconv.AppendInt(nil, command.MaxFieldDeadline, 10)
	}
	return argv
}

// splitMSetEx returns the keys and values of MSETEX, and its options.
func splitMSetEx(argv [][]byte) (pairs, options [][]byte, err error) {
	if len(argv) < 4 {
		return nil, nil, arg.ErrArity("msetex")
	}
	n, ok := arg.ParseInt(argv[1])
	if !ok || n < 1 || n > int64(len(argv)-2)/2 {
		return nil, nil, arg.ErrSyntax
	}
	return argv[2 : 2+2*n], argv[2+2*n:], nil
}

// FilterMSetEx returns the MSETEX command in argv with only the keys for which the callback keep returns true, or
// nil if no key remains.
func FilterMSetEx(argv [][]byte, keep func(key []byte) bool) ([][]byte, error) {
	pairs, options, err := splitMSetEx(argv)
	var kept [][]byte
	for pair := range slices.Chunk(pairs, 2) {
		if keep(pair[0]) {
			kept = append(kept, pair...)
		}
	}
	if kept == nil {
		return nil, err
	}
	return slices.Concat([][]byte{argv[0], strconv.AppendInt(nil, int64(len(kept)/2), 10)}, kept, options), nil
}

// msetex runs MSETEX as one SET for each key.
func (r *Runner) msetex(ctx context.Context, tx *engine.Tx, argv [][]byte) error {
	pairs, options, err := splitMSetEx(argv)
	if err != nil {
		return err
	}
	set := append([][]byte{[]byte("SET"), nil, nil}, slices.DeleteFunc(slices.Clone(options), isCondition)...)
	for pair := range slices.Chunk(pairs, 2) {
		set[1], set[2] = pair[0], pair[1]
		if err := r.Do(ctx, tx, set); err != nil {
			return err
		}
	}
	return nil
}

// cluster replays a CLUSTER subcommand. SETSLOT and SYNCSLOTS leave the data unchanged, because the keys of a
// migrating slot are added and deleted by ordinary commands.
func (r *Runner) cluster(ctx context.Context, tx *engine.Tx, argv [][]byte) error {
	switch {
	case len(argv) < 3:
		return aof.ErrUnknown
	case Is(argv[1], "setslot"), Is(argv[1], "syncslots"):
		return nil
	case !Is(argv[1], "flushslot"):
		return aof.ErrUnknown
	}
	slot, ok := arg.ParseInt(argv[2])
	if !ok {
		return arg.ErrNotInt
	}
	return r.flushSlots(ctx, tx, func(s int) bool { return int64(s) == slot })
}
