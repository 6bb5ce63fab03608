package command

import (
	"context"

	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// This file treats the members of a set or a sorted set and the fields of a hash alike.

// Stored reports which of the names are members of the collection at key. O(1) per name.
func Stored(ctx context.Context, t *Target, key engine.Key, kind engine.Kind, names [][]byte) (map[string]bool, error) {
	stored := make(map[string]bool)
	note := func(i int, exists bool) {
		if exists {
			stored[string(names[i])] = true
		}
	}

	var err error
	a := MembersArgs{Key: key, Members: names}
	switch kind {
	case engine.Set:
		var replies []int64
		replies, err = Value(ctx, t, SMIsMember, key, a)
		for i, n := range replies {
			note(i, n == 1)
		}
	case engine.ZSet:
		err = Do(ctx, t, ZMScore, key, a, func(scores []reply.MaybeDouble) error {
			for i, score := range scores {
				note(i, score.OK)
			}
			return nil
		})
	default:
		err = Do(ctx, t, HMGet, key, FieldsArgs{Key: key, Fields: names}, func(values [][]byte) error {
			for i, value := range values {
				note(i, value != nil)
			}
			return nil
		})
	}
	return stored, err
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
