package table

import (
	"context"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/store"
)

var errTTL = errorf(store.ErrExpiry, "the TTL must be positive")

// deadlineAfter returns the expiration time of a record that gets the given TTL in the running step.
func deadlineAfter(tx *storage.Tx, ttl time.Duration) int64 {
	return max(tx.Now()+command.MillisOf(ttl), 1) // a test's clock may be before 1970, and 0 means no TTL
}

// expire sets the TTL of the record with the key at p, and reports whether the record exists.
func (h handle) expire(ctx context.Context, p unsafe.Pointer, ttl time.Duration) (found bool, err error) {
	if ttl <= 0 {
		return false, h.wrap("expire", errTTL)
	}
	c := h.begin()
	key, err := c.encodeKey(p)
	if err != nil {
		return false, c.finish("expire", err)
	}

	// As in Redis, a full store accepts a TTL, which is a way to free memory.
	_, err = c.transact(ctx, storage.Writes, checkIntact, func(tx *storage.Tx, s *schema) error {
		old := tx.Record(key)
		found = tx.Live(&old)
		if !found {
			return nil
		}
		c.entries = s.appendKeptEntries(c.entries[:0], old.Entries, notDeclared, nil)
		tx.Replace(key, &old, &storage.Record{Deadline: deadlineAfter(tx, ttl), Entries: c.entries, Value: old.Value})
		outdateCopy(tx, s)
		return nil
	})
	return found && !failed(err), c.finish("expire", err)
}

// ttl returns the remaining TTL of the record with the key at p.
func (h handle) ttl(ctx context.Context, p unsafe.Pointer) (ttl time.Duration, ok bool, err error) {
	c := h.begin()
	key, err := c.encodeKey(p)
	if err != nil {
		return 0, false, c.finish("TTL", err)
	}

	var millis int64
	_, err = c.transact(ctx, storage.Stale, checkIntact, func(tx *storage.Tx, _ *schema) error {
		r := tx.Record(key)
		ok = r.Deadline != 0 && tx.Live(&r)
		if ok {
			millis = r.Deadline - tx.Now()
		}
		return nil
	})
	if err != nil || !ok {
		return 0, false, c.finish("TTL", err)
	}
	c.end()
	return command.RemainingTTL(millis), true, nil
}
