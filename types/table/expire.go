package table

import (
	"context"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/table/storage"
)

// expire sets the TTL of the record with the key at p, and reports whether the record exists.
func (h handle) expire(ctx context.Context, p unsafe.Pointer, ttl time.Duration) (found bool, err error) {
	if ttl <= 0 {
		return false, h.wrap("expire", errTTL)
	}
	c := h.begin()
	if err = c.setKey(p); err == nil {
		// As in Redis, a full store accepts a TTL, which is a way to free memory.
		err = c.run(ctx, storage.Writes, func() error {
			old := c.tx.Record(c.key)
			if found = c.tx.Live(&old); found {
				c.entries = c.schema.appendKeptEntries(c.entries[:0], old.Entries, notDeclared, nil)
				c.tx.Replace(c.key, &old, &storage.Record{Deadline: c.deadline(ttl), Entries: c.entries, Value: old.Value})
				c.outdateCopy()
			}
			return nil
		})
	}
	return found && !failed(err), c.finish("expire", err)
}

// ttl returns the remaining TTL of the record with the key at p.
func (h handle) ttl(ctx context.Context, p unsafe.Pointer) (ttl time.Duration, ok bool, err error) {
	c := h.begin()
	var millis int64
	if err = c.setKey(p); err == nil {
		err = c.run(ctx, storage.Stale, func() error {
			r := c.tx.Record(c.key)
			if ok = r.Deadline != 0 && c.tx.Live(&r); ok {
				millis = max(r.Deadline-c.tx.Now(), 0) // a transaction keeps a record beyond its expiration time
			}
			return nil
		})
	}
	if err != nil || !ok {
		return 0, false, c.finish("TTL", err)
	}
	c.end()
	return command.DurationOf(millis), true, nil
}
