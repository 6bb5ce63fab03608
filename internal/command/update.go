package command

import (
	"bytes"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// This file defines the steps of a handle's Update. They are not in the table of commands.

// GetForUpdate and HGetForUpdate are GET and HGET for a caller that will write the value.
var (
	GetForUpdate  = readForUpdate("get", "string", (*KeyArgs).read, get)
	HGetForUpdate = readForUpdate("hget", "hash", (*FieldArgs).read, hget)
)

// readForUpdate defines a read that fails where a write would, as in a View. It lacks the flag ReadOnly, so that no
// near cache, replica or other stale copy serves it.
func readForUpdate[A any](
	name, group string, walk func(*A, *arg.Walker), op func(*engine.Tx, A) ([]byte, error),
) *Def[A, []byte] {
	r := define(Info{Name: name, Group: group}, walk, op, &reply.Bulk)
	r.untyped.needs |= runner.Writes
	return r
}

// HSetIfEqualArgs are a key, a field, its new value, and the value that it must have.
type HSetIfEqualArgs struct {
	FieldValueArgs
	Match []byte
}

// HSetIfEqual sets a hash field if it holds a given value, and reports whether it did. The field keeps its TTL.
var HSetIfEqual = define(Info{Name: "hset", Group: "hash", Flags: Write | DenyOOM},
	(*HSetIfEqualArgs).insert, hsetIfEqual, &reply.Flag)

func hsetIfEqual(tx *engine.Tx, a HSetIfEqualArgs) (bool, error) {
	old, err := hget(tx, FieldArgs{Key: a.Key, Field: a.Field})
	if old == nil || !bytes.Equal(old, a.Match) {
		return false, err
	}
	_, err = tx.HashUpdate(a.Key, a.Field, a.Value)
	return err == nil, err
}
