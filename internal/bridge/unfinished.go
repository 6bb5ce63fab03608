package bridge

import (
	"context"
	"errors"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/internal/sharding"
)

// ErrUnfinishedCopy is the error for a database that has the key [protected.UnfinishedCopy].
var ErrUnfinishedCopy = errors.New("the database is the destination of a remote.Copy that has not finished; wait for " +
	"it or run it again with Replace, or, to use the incomplete data, delete the key " + protected.UnfinishedCopy)

// CheckWhole returns ErrUnfinishedCopy if the database of t is half copied. It returns nil if the store may not read
// the marker. own is a key that it may read, or "".
func CheckWhole(ctx context.Context, t *command.Target, own string) error {
	allowed, err := MayRead(ctx, t, own, []string{protected.UnfinishedCopy})
	if !allowed {
		return err
	}
	keys := []engine.Key{engine.StringKey(protected.UnfinishedCopy).In(t.DB)}
	n, err := command.ValueKeys(ctx, t, command.Exists, keys, command.KeysArgs{Keys: keys})

	var refusal arg.Error
	isDenied := errors.As(err, &refusal) && refusal.Code == "NOPERM"
	// A node's copy must stay readable without a leader.
	_, isNodeCopy := t.Remote.(*command.Copies)
	lacksLeader := isNodeCopy && errors.Is(err, sharding.ErrUnavailable)
	switch {
	case isDenied || lacksLeader || errors.Is(err, engine.ErrKeyNotReplicated):
		return nil
	case err != nil:
		return err
	case n > 0:
		return ErrUnfinishedCopy
	}
	return nil
}
