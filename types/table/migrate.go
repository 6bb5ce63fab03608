package table

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"unsafe"

	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/store"
)

// Migrate copies each record of from to the empty table to, with the key and the value that convert returns for it. It
// also copies the TTLs and the counter of generated keys. The tables may be in different stores. O(n log n).
//
// Call it at each start of the program, before any other use of to. It returns nil once all records have been copied,
// and from then on does nothing, even if from has changed or has been dropped. Only dropping to makes it start again.
// It continues after a kill or an error, and several processes may call it at once, so convert may run more than once
// for a record. convert runs without a lock.
//
// All writers of from must have stopped, because later changes are not copied. If from has changed while a migration
// was interrupted, Migrate starts over. Until it has finished, other writes to the new table fail with [ErrSchema]. The
// records of from stay until you [Table.Drop] it, so the store needs room for both tables.
//
// If a record cannot be decoded, converted or inserted, Migrate stops with a [*RecordError] that has its key in from.
// It wraps a [*DuplicateError] if two records get the same key. Migrate returns [ErrSchema] if to has other records
// or has been migrated from a table with another name, or if a migration into from has not finished.
func Migrate[K, V, FromK, FromV any](
	ctx context.Context, to *Table[K, V], from *Table[FromK, FromV], convert func(FromK, FromV) (K, V, error),
) error {
	if to == nil || from == nil || convert == nil {
		return errorf(store.ErrOptions, "table: migrate: a table or the function is nil")
	}
	return migrate(ctx, to.handle, from.handle, func(c *call, old *oldRecord) (_ newRecord, err error) {
		var oldKey FromK
		if err := from.handle.decodeKey(old.key, unsafe.Pointer(&oldKey)); err != nil {
			return newRecord{}, err
		}
		oldValue, err := decode(from.codec, old.stored.Value, nil)
		if err != nil {
			return newRecord{}, err
		}
		key, value, err := convert(oldKey, oldValue)
		if err != nil {
			return newRecord{}, err
		}
		if c.value, err = encode(to.codec, c.value[:0], value); err != nil {
			return newRecord{}, err
		}
		return c.newRecord(unsafe.Pointer(&key), c.value)
	})
}

// The state of a migration is stored in the new table; see storage.Migration.
//
// Each batch is inserted together with its progress, on the condition that no other process has advanced that.

var errMigrating = errorf(ErrSchema, "a migration into the table has not finished; call Migrate first")

// A migration is the state of a call of Migrate.
type migration struct {
	to      *call
	from    builder
	convert func(to *call, old *oldRecord) (newRecord, error)
}

// A migrationState is the stored state of a migration.
type migrationState struct {
	started, finished bool
	progress          []byte // the last position in the source that has been copied, or nil
}

func migrate(ctx context.Context, to, from handle, convert func(*call, *oldRecord) (newRecord, error)) error {
	m := migration{to.begin(), from.newBuilder(notDeclared, 0), convert}
	defer m.from.end()
	m.to.migrates = true
	m.to.claimed = map[string][]byte{}
	if from.snapshot != nil {
		m.from.mode = storage.Stale
	}
	return m.to.finish("migrate", m.run(ctx))
}

func (m *migration) run(ctx context.Context) error {
	if m.to.client == m.from.client && m.to.id() == m.from.id() {
		return errorf(store.ErrOptions, "the source is the same table; open the new one with another name")
	}

	// A process that cannot write needs to learn only that the migration has finished.
	state, err := m.loadState(ctx, storage.Stale)
	if err != nil {
		return err
	}
	if state.started && !state.finished {
		if state, err = m.discardIfOutdated(ctx); err != nil {
			return err
		}
	}

	for !state.finished {
		if state.started {
			err = m.copyBatch(ctx, state.progress)
		} else {
			err = m.start(ctx)
		}
		if err != nil {
			return err
		}
		if state, err = m.loadState(ctx, 0); err != nil {
			return err
		}
	}
	m.checkSource(ctx)
	return nil
}

// discardIfOutdated drops the new table if its migration is unfinished, and the source has changed since the start. It
// returns the resulting state.
func (m *migration) discardIfOutdated(ctx context.Context) (migrationState, error) {
	source, err := m.from.loadSchema(ctx, m.from.mode)
	if err != nil {
		return migrationState{}, m.from.wrap("read", err)
	}
	if source.Copy.Outdated {
		_, err := m.to.transact(ctx, storage.Writes, checkIntact, func(tx *storage.Tx, s *schema) error {
			// Another process may have finished meanwhile, and its program may have written to the table.
			if s.Migration.InProgress() {
				tx.Drop()
			}
			return nil
		})
		if err != nil {
			return migrationState{}, err
		}
	}
	return m.loadState(ctx, 0)
}

func (m *migration) loadState(ctx context.Context, mode storage.Mode) (state migrationState, err error) {
	m.to.releaseTx()
	_, err = m.to.transact(ctx, mode, checkIntact, func(tx *storage.Tx, s *schema) (err error) {
		state, err = m.readState(tx, s)
		return err
	})
	return state, err
}

// readState returns the state in a step on the new table.
func (m *migration) readState(tx *storage.Tx, s *schema) (migrationState, error) {
	stored := s.Migration
	if !stored.Started() {
		return migrationState{}, nil
	}
	if stored.Source != m.source() {
		return migrationState{}, errorf(ErrSchema, "it has been migrated from the table %.100q, not from %.100q",
			stored.Source, m.from.name)
	}
	progress := bytes.Clone(tx.Field(storage.ProgressField(stored.Section)))
	return migrationState{started: true, finished: stored.Finished, progress: progress}, nil
}

// source returns the name of the source as it is read back from JSON, which replaces each byte that is not UTF-8.
func (m *migration) source() string { return string([]rune(m.from.name)) }

// start stores the state of a new migration, unless there is one.
func (m *migration) start(ctx context.Context) error {
	first, err := m.readSource(ctx, nil)
	if err != nil {
		return err
	}
	isSourceEmpty := len(first.records) == 0 && first.last == nil
	c := m.to
	_, err = c.write(ctx, func(tx *storage.Tx, s *schema) error {
		if state, err := m.readState(tx, s); err != nil || state.started {
			return err
		}
		hasOwnRecords := tx.Count(tx.Bounds(storage.Keys, "", "")) > 0
		if hasOwnRecords && !isSourceEmpty {
			return errorf(ErrSchema, "it already has records that do not come from the table %.100q; "+
				"drop it, or migrate to a table with another name", m.from.name)
		}

		changed := c.afterWrite(&s.Schema)
		section, err := newSection(changed)
		if err != nil {
			return err
		}
		// An unfinished migration may be discarded, so a table with records of its own must never have one.
		changed.Migration = storage.Migration{Source: m.source(), Section: section, Finished: hasOwnRecords}
		tx.SetSchema(changed.Encode())
		return nil
	})
	return err
}

// A sourceBatch is the result of one step on the source.
type sourceBatch struct {
	records []oldRecord // those that have not expired
	last    []byte      // the position of the last record that was read, or nil at the end
	counter int64       // of IDs
	exists  bool        // the source exists
}

// readSource returns the batch of the source that follows the position after.
func (m *migration) readSource(ctx context.Context, after []byte) (batch sourceBatch, err error) {
	b := &m.from
	b.releaseTx()
	_, err = b.transact(ctx, b.mode, checkIntact, func(tx *storage.Tx, s *schema) error {
		if s.Migration.InProgress() {
			return errMigrating
		}
		counter := tx.StoredCounter()
		records, last, err := readBatch(tx, region{section: storage.Keys}, after)
		records = slices.DeleteFunc(records, func(r oldRecord) bool { return !tx.Live(&r.stored) })
		batch = sourceBatch{records: records, last: last, counter: counter, exists: s.exists}
		return err
	})
	return batch, b.wrap("read", err)
}

// copyBatch copies the records that follow progress, unless another process has done so.
func (m *migration) copyBatch(ctx context.Context, progress []byte) error {
	// The mark precedes the first read, so that it notes each change that the copy may lack.
	if progress == nil {
		m.markSource(ctx, func(storage.Copy) storage.Copy { return storage.Copy{Started: true, Name: m.to.name} })
	}
	source, err := m.readSource(ctx, progress)
	if err != nil {
		return err
	}
	records := source.records
	c := m.to
	converted := make([]newRecord, len(records))
	keys := make(map[string]bool, len(records))
	for i := range records {
		converted[i], err = m.convert(c, &records[i])
		if err == nil && keys[string(converted[i].key)] {
			err = c.duplicate("", converted[i].key)
		}
		if err != nil {
			return m.from.recordError(records[i].key, err)
		}
		converted[i].deadline = records[i].stored.Deadline
		keys[string(converted[i].key)] = true
	}

	for {
		var n int
		var reached []byte
		_, err := c.write(ctx, func(tx *storage.Tx, s *schema) error {
			// A process that has finished first may have dropped the source, so the state is checked before the source.
			state, err := m.readState(tx, s)
			isCurrent := state.started && !state.finished && bytes.Equal(state.progress, progress)
			if err != nil || !isCurrent {
				n = len(records) // the batch is out of date
				return err
			}
			if progress != nil && !source.exists {
				return errorf(ErrSchema, "the table %.100q was dropped before all its records had been copied; "+
					"restore it, or drop the unfinished copy", m.from.name)
			}
			n, reached = fitBatch(tx, records, source.last)
			m.advance(tx, s, reached)
			if c.key.IsInteger() && tx.StoredCounter() < source.counter {
				tx.SetCounter(source.counter)
			}

			i, err := c.insertAll(tx, s, converted[:n])
			if errors.Is(err, ErrDuplicate) || errors.Is(err, store.ErrTooLong) {
				return m.from.recordError(records[i].key, err)
			}
			return err
		})
		if err != nil || n == len(records) {
			return err
		}
		records = records[n:]
		converted = converted[n:]
		progress = reached
	}
}

// advance queues the write of the progress. If last is nil, it finishes the migration.
func (m *migration) advance(tx *storage.Tx, s *schema, last []byte) {
	field := storage.ProgressField(s.Migration.Section)
	if last != nil {
		tx.SetField(field, last)
		return
	}
	changed := m.to.afterWrite(&s.Schema)
	changed.Migration.Finished = true
	tx.SetSchema(changed.Encode())
	tx.DeleteField(field)
}
