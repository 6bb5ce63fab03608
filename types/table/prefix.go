package table

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/store"
)

// acceptNewPrefix is the word in Options.Accept that turns off checkUnprefixed. No field can have that name in Go.
const acceptNewPrefix = "new-prefix"

// checkUnprefixed returns an error if the table with the same name and no prefix has records. Open calls it for a new
// table with a prefix, because a program that has just added the option would otherwise lose its records unnoticed.
func (h handle) checkUnprefixed(ctx context.Context) error {
	if slices.Contains(h.types.accepted, acceptNewPrefix) {
		return nil
	}
	records, err := h.countUnprefixed(ctx)

	// Such keys are no table, or none that this process could have used.
	isOutOfReach := storage.Denied(err) || errors.Is(err, store.ErrWrongType) || errors.Is(err, engine.ErrKeyNotReplicated)
	// A node's copy must stay readable without a leader.
	lacksLeader := h.readsCopy() && errors.Is(err, sharding.ErrUnavailable)
	switch {
	case isOutOfReach || lacksLeader:
		return nil
	case err != nil:
		return fmt.Errorf("read the table without a prefix: %w", err)
	case records == 0:
		return nil
	}
	return errorf(ErrSchema, "the table is new, but the one with the same name and no prefix has records; "+
		"remove Options.Prefix, or rename the keys with reside convert --prefix or remote.CopyOptions.Prefixes, "+
		"or, if the tables are unrelated, add %q to Options.Accept", acceptNewPrefix)
}

// countUnprefixed returns the number of records in the table with the same name and no prefix, or 0 if the ACL user may
// not read it.
func (h handle) countUnprefixed(ctx context.Context) (records int64, _ error) {
	unprefixed := storage.NewTable("", h.name)
	allowed, err := bridge.MayRead(ctx, h.target, h.storage.Name(), unprefixed.Keys())
	if !allowed {
		return 0, err
	}

	tx := storage.NewTx(h.target, unprefixed)
	defer tx.Release()
	err = tx.Do(ctx, storage.Stale, func(tx *storage.Tx) error {
		tx.Header()
		records = tx.Count(tx.Bounds(storage.Keys, "", ""))
		return nil
	})
	return records, err
}
