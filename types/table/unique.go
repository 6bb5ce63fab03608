package table

import (
	"bytes"
	"context"
	"errors"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/table/storage"
)

// uniqueness is the state of a call's checks of unique indexes.
type uniqueness struct {
	// caughtUp is set once the call has indexed the pending records. Those that are pending afterward were written
	// concurrently by a process that lacks the index, so it cannot be enforced against them anyway.
	caughtUp bool

	// If tolerate is set, a duplicate is counted instead of rejected, because its record is already stored.
	tolerate   bool
	duplicates int
}

// requireUniqueIndexes returns errBehind unless all declared unique indexes have been built.
func (t *table) requireUniqueIndexes(s *schema) error {
	for position, x := range t.indexes {
		if x.unique && s.built(position) == nil {
			return errBehind
		}
	}
	return nil
}

// catchUpUnique brings the declared unique indexes up to date, once for each call. s is the schema with which
// a step has returned errBehind.
func (c *call) catchUpUnique(ctx context.Context, s *schema) error {
	if c.unique.caughtUp {
		return errorf(ErrIndexNotReady, "a unique index was dropped during the call")
	}
	c.unique.caughtUp = true

	// A transaction that read the pending records would conflict with every write of a process that lacks the index.
	// They are therefore indexed outside it. A duplicate among them is still found: its new entry changes the range
	// that checkEntry has read, so the transaction runs again.
	h := c.handle
	if c.requireUniqueIndexes(s) == nil && c.openTx().CanIndexOutside() {
		h = c.outsideTx()
		ctx = c.client.WithoutTx(ctx)
	}
	for position, x := range c.indexes {
		if !x.unique {
			continue
		}
		err := h.catchUp(ctx, position, 0)

		// ErrNotDurable would claim that the caller's record has been written. The next step reports the cause instead.
		if errors.As(err, new(*engine.NotDurableError)) {
			c.unique.caughtUp = false
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkUnique checks the entries in unique indexes that the record with the given key gains.
func (c *call) checkUnique(tx *storage.Tx, s *schema, key []byte, old, entries storage.Entries) error {
	var first error
	for i := range s.Indexes {
		x := &s.Indexes[i]
		if !x.Unique {
			continue
		}
		for entry, rest := entries.In(x.Section).Cut(); entry != nil; entry, rest = rest.Cut() {
			if old.Skip(entry) {
				continue
			}
			// The loop continues after an error, so that on a server one round trip fetches all that it reads.
			if err := c.checkEntry(tx, x, key, entry); first == nil {
				first = err
			}
		}
	}
	return first
}

// checkEntry returns an error if a record with another key has the given entry of x.
func (c *call) checkEntry(tx *storage.Tx, x *storage.Index, key, entry []byte) error {
	other := findOther(tx, key, entry)
	if c.claimed != nil && other == nil {
		other = c.claimed[string(entry)]
		c.claimed[string(entry)] = key
	}
	switch {
	case !c.unique.caughtUp && tx.HasPendingUnguarded(x.Section):
		return errBehind
	case other == nil:
		return nil
	case c.unique.tolerate:
		c.unique.duplicates++
		return nil
	}
	return c.duplicate(x.Name, other)
}

// findOther returns the key of another record that has the given entry, or nil. It deletes such records that have
// expired, because a clock that is set back would revive them.
func findOther(tx *storage.Tx, key, entry []byte) []byte {
	low, high := tx.Prefixed(entry)
	// There is rarely more than one record.
	for limit := 2; ; limit *= 8 {
		members := tx.Members(storage.Span{Low: low, High: high, Limit: limit, Prefetch: true})
		for _, member := range members {
			_, other := storage.SplitMember(member)
			if bytes.Equal(other, key) {
				continue
			}
			r := tx.Record(other)
			if tx.Live(&r) {
				return other
			}
			if r.Exists() {
				tx.Delete(other, &r)
			}
		}
		if len(members) < limit {
			return nil
		}
	}
}
