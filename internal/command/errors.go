package command

import (
	"errors"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/backup"
)

// Errors of ops, with Redis's texts.
var (
	ErrOverflow = arg.Error{Code: "ERR", Text: "increment or decrement would overflow",
		Message: "result would overflow the integer's range"}
	ErrNoSuchKey = arg.Error{Code: "ERR", Text: "no such key",
		Message: "key does not exist"}
	ErrHashNotInt = arg.Error{Code: "ERR", Text: "hash value is not an integer", Kind: arg.ErrNotInt,
		Message: "value of the hash field is not a 64-bit integer"}
	ErrHashNotFloat = arg.Error{Code: "ERR", Text: "hash value is not a float", Kind: arg.ErrNotFloat,
		Message: "value of the hash field is not a floating-point number"}
	ErrInfinite = arg.Error{Code: "ERR", Text: "value is NaN or Infinity", Kind: ErrInfiniteSum,
		Message: "increment must be a finite number"}
	ErrInfiniteSum = arg.Error{Code: "ERR", Text: "increment would produce NaN or Infinity",
		Message: "result would not be a finite number"}
	ErrTooLong = arg.Error{Code: "ERR", Text: "string exceeds maximum allowed size (proto-max-bulk-len)", Kind: engine.ErrTooLong,
		Message: "string would be longer than 512 MiB"}
)

// errOversized rejects a value that no eviction could make room for.
var errOversized = error(arg.Error{Code: "OOM", Text: "the value would be larger than 'maxmemory'", Kind: engine.ErrOversized,
	Message: "value would be larger than the memory limit (MaxMemory, or a server's maxmemory)"})

// checkFits returns errOversized if a value of size bytes at k would cause keys to be evicted in vain, because it would
// be evicted too. A store that may retain such a value accepts it, as Redis does.
func checkFits(tx *engine.Tx, k *engine.Key, kind engine.Kind, size int64) error {
	if size > tx.MaxValue(k) && tx.Engine().Config().AlwaysEvictable(k.B, kind) {
		return errOversized
	}
	return nil
}

// ErrorText returns the text of the RESP error reply for err, including the error code.
func ErrorText(err error) string {
	var e arg.Error
	switch {
	case errors.As(err, &e):
		return e.Code + " " + e.Text
	case engine.IsWrongType(err):
		return "WRONGTYPE Operation against a key holding the wrong kind of value"
	case err == engine.ErrNoMemory:
		return "OOM command not allowed when used memory > 'maxmemory'."
	case err == engine.ErrReplica:
		return "READONLY You can't write against a read only replica."
	case err == engine.ErrFrozen:
		return "READONLY You can't write against a store that was opened read-only."
	case errors.Is(err, engine.ErrUnknown):
		return "UNKNOWN The shard lost its leader, and the command may or may not have taken effect"
	case errors.Is(err, engine.ErrFeatureLevel):
		return "ERR This feature needs a newer version on all nodes of the cluster. Upgrade or remove the older nodes."
	case err == engine.ErrNoReplicas:
		return "NOREPLICAS Not enough good replicas to write."
	case err == engine.ErrBehind:
		return "BEHIND A replica has data that this master has lost. Promote that replica, or accept the loss with REPLCONF GUARD CLEAR."
	case errors.Is(err, engine.ErrSnapshotFailed):
		return "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. " +
			"Commands that may modify the data set are disabled, because this instance is configured to report errors during writes " +
			"if RDB snapshotting fails (stop-writes-on-bgsave-error option). Please check the Redis logs for details about the RDB error."
	case errors.Is(err, backup.ErrConflict): // it also matches ErrDisk
		return "MISCONF Another server has taken over the continuous backup, so this one accepts no more writes."
	case errors.Is(err, engine.ErrDisk):
		return "MISCONF Errors writing to the AOF file: " + rootCause(err)
	case errors.Is(err, engine.ErrNotDurable):
		// Do not use MISCONF: some clients retry on it, because it implies that the command did not run.
		return "ERR the command was run, but it is not known whether its changes will last: " + rootCause(err)
	}
	return "ERR " + err.Error()
}

// rootCause returns the text of the innermost error that err wraps. Where an error wraps several, it follows the
// last.
func rootCause(err error) string {
	for {
		switch w := any(err).(type) { // walks the error tree itself, so errors.As does not apply
		case interface{ Unwrap() []error }:
			all := w.Unwrap()
			err = all[len(all)-1]
			continue
		case interface{ Unwrap() error }:
			if in := w.Unwrap(); in != nil {
				err = in
				continue
			}
		}
		return err.Error()
	}
}
