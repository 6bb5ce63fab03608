package command

import (
	"bytes"

	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// This file defines the steps of a handle's Update. They are not in the table of commands.

// These are GET, HGET and HGETALL for a caller that will write the value. They lack the flag ReadOnly, so that no near
// cache, replica or other stale copy serves them.
var (
	GetForUpdate = &Def[KeyArgs, []byte]{
		info:  Info{Name: "get", Group: "string", Flags: forUpdate},
		walk:  (*KeyArgs).read,
		op:    get,
		reply: &reply.Bulk,
	}
	HGetForUpdate = &Def[FieldArgs, []byte]{
		info:  Info{Name: "hget", Group: "hash", Flags: forUpdate},
		walk:  (*FieldArgs).read,
		op:    hget,
		reply: &reply.Bulk,
	}
	HGetAllForUpdate = &Def[KeyArgs, [][]byte]{
		info:  Info{Name: "hgetall", Group: "hash", Flags: forUpdate},
		walk:  (*KeyArgs).read,
		op:    func(tx *engine.Tx, a KeyArgs) ([][]byte, error) { return hgetAll(tx, a, withFields|withValues) },
		reply: &reply.Map,
	}
)

// HSetIfEqualArgs are a key, a field, its new value, and the value that it must have.
type HSetIfEqualArgs struct {
	FieldValueArgs
	Match []byte
}

// HSetIfEqual sets a hash field if it holds a given value, and reports whether it did. The field keeps its TTL.
var HSetIfEqual = &Def[HSetIfEqualArgs, bool]{
	info:  Info{Name: "hset", Group: "hash", Flags: Write | DenyOOM},
	walk:  (*HSetIfEqualArgs).insert,
	op:    hsetIfEqual,
	reply: &reply.Flag,
}

func hsetIfEqual(tx *engine.Tx, a HSetIfEqualArgs) (bool, error) {
	old, err := hget(tx, FieldArgs{Key: a.Key, Field: a.Field})
	if old == nil || !bytes.Equal(old, a.Match) {
		return false, err
	}
	_, err = tx.HashUpdate(a.Key, a.Field, a.Value)
	return err == nil, err
}
