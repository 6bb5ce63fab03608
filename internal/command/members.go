package command

import (
	"context"

	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// This file treats the members of a set or a sorted set and the fields of a hash alike.

// ReadMembers calls found for each of the names that is a member of the collection at key, with its index and its value
// or score. found must copy the value. O(1) per name.
func ReadMembers(
	ctx context.Context, t *Target, key engine.Key, kind engine.Kind, names [][]byte,
	found func(i int, value []byte, score float64),
) error {
	a := MembersArgs{Key: key, Members: names}
	switch kind {
	case engine.Set:
		replies, err := Value(ctx, t, SMIsMember, key, a)
		for i, n := range replies {
			if n == 1 {
				found(i, nil, 0)
			}
		}
		return err
	case engine.ZSet:
		return Do(ctx, t, ZMScore, key, a, func(scores []reply.MaybeDouble) error {
			for i, score := range scores {
				if score.OK {
					found(i, nil, score.F)
				}
			}
			return nil
		})
	}
	return Do(ctx, t, HMGet, key, FieldsArgs{Key: key, Fields: names}, func(values [][]byte) error {
		for i, value := range values {
			if value != nil {
				found(i, value, 0)
			}
		}
		return nil
	})
}

// Stored reports which of the names are members of the collection at key. O(1) per name.
func Stored(ctx context.Context, t *Target, key engine.Key, kind engine.Kind, names [][]byte) (map[string]bool, error) {
	stored := make(map[string]bool)
	err := ReadMembers(ctx, t, key, kind, names, func(i int, _ []byte, _ float64) { stored[string(names[i])] = true })
	return stored, err
}

// ScanOf returns the command that scans a collection of the given kind.
func ScanOf(kind engine.Kind) *Def[ScanArgs, Page] {
	switch kind {
	case engine.Hash:
		return HScan
	case engine.ZSet:
		return ZScan
	}
	return SScan
}

// RemoveMembers removes the named members, if there are any, from the collection at key.
func RemoveMembers(ctx context.Context, t *Target, key engine.Key, kind engine.Kind, names [][]byte) (err error) {
	switch {
	case len(names) == 0:
	case kind == engine.Set:
		_, err = Value(ctx, t, SRem, key, MembersArgs{Key: key, Members: names})
	case kind == engine.ZSet:
		_, err = Value(ctx, t, ZRem, key, MembersArgs{Key: key, Members: names})
	default:
		_, err = Value(ctx, t, HDel, key, FieldsArgs{Key: key, Fields: names})
	}
	return err
}
