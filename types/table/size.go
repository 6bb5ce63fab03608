package table

import (
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/store"
)

const (
	// maxEntriesSize limits the memory of one record's index entries. Each entry repeats the record's key, so even a
	// small record can reach it.
	maxEntriesSize = 64 << 20
	// entryOverhead is about the memory of an entry without its value and its key.
	entryOverhead = 16
	// smallRecord is the size up to which a record is not compared with the store's limit.
	smallRecord = 64 << 10
)

// checkSize returns an error if r is too large, together with its index entries. It must be called before they are
// queued, which takes as much memory as storing them.
func (t *table) checkSize(key []byte, r *storage.Record) error {
	var count, entriesSize int64
	for entry, rest := r.Entries.Cut(); entry != nil; entry, rest = rest.Cut() {
		count++
		entriesSize += int64(len(entry) + len(key) + entryOverhead)
	}
	if entriesSize > maxEntriesSize {
		return errTooManyEntries(count)
	}

	// A table is never evicted, so a record above the limit would evict all other keys, and then block all writes.
	size := entriesSize + int64(2*len(key)+len(r.Entries)+len(r.Value))
	if size <= smallRecord {
		return nil
	}
	limit := t.serverLimit
	if e := t.storage.EngineOf(t.home); e != nil {
		limit = e.Config().MaxMemory
	}
	if limit > 0 && size > limit {
		return errorf(engine.ErrOversized, "the record and its %d index entries take %d bytes, but the memory limit is %d",
			count, size, limit)
	}
	return nil
}

func errTooManyEntries(count int64) error {
	return errorf(store.ErrTooLong, "the record's %d index entries, each with a copy of its key, exceed 64 MiB", count)
}

// extractStored sets out, which must be empty, to the values of a stored record for the declared index at the given
// position. A writer that lacked the index could not check their size, so this does.
func (t *table) extractStored(key, record []byte, position int, out *indexValues) error {
	if err := t.extract(record, position, out); err != nil {
		return err
	}
	var size int64
	for _, v := range out.list {
		size += int64(len(v.value) + len(key) + entryOverhead)
	}
	if size > maxEntriesSize {
		return errTooManyEntries(int64(len(out.list)))
	}
	return nil
}
