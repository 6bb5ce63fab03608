package table

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"unsafe"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/store"
)

// Migrate copies each record of from to the empty table to, with the key and the value that convert returns for it. It
// also copies the TTLs and the counter of generated keys. The tables may be in different stores. A copy takes
// O(n log n), and each later call reads from in O(n), until you [Table.Drop] it.
//
// Call it at each start of the program, before any other use of to. It returns nil only if to has received every record
// that from had at some moment during the call, or if from is empty. While the copy is unfinished, all other reads and
// writes of to fail with [ErrSchema]. Migrate continues after a kill or an error, and several processes may call it at
// once, so convert may run more than once for a record. convert runs without a lock.
//
// If from has changed since the copy, Migrate copies it again. It returns [ErrSchema] instead if that could lose data,
// because to has had other writes, or from has been dropped and created again. The error names a word for the
// [Options.Accept] of to, which gives up the changes so far. The word "changes=all" gives up all later ones too.
//
// If a record cannot be decoded, converted or inserted, Migrate stops with a [*RecordError] that has its key in from.
// It wraps a [*DuplicateError] if two records get the same key. Migrate also returns [ErrSchema] if from keeps changing
// during the copy, if to has been migrated from a table with another name, or if a migration into from has not
// finished.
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

// A migration works in rounds. Each loads the state from the new table, which has a digest of the records that have been
// copied, and compares that with a scan of the source. So the writers of the source need not cooperate.
//
// Each write to the new table has the condition that the state is still the one that was loaded. If it is not, another
// process has made progress, and the next round starts from there.

var errMigrating = errorf(ErrSchema, "%w; call Migrate first", storage.ErrMigrating)

// errNextRound is returned by a round after which the migration must load its state again.
var errNextRound = errors.New("table: internal signal: the state of the migration has changed")

// acceptAllChanges is the word for Options.Accept that gives up all changes since the copy.
const acceptAllChanges = "changes=all"

// maxCopies is how often a call of Migrate may start the copy, and how often it may resume it.
const maxCopies = 5

// A migration is the state of a call of Migrate.
type migration struct {
	to, from *call
	convert  func(to *call, old *oldRecord) (newRecord, error)

	resets    int    // the number of times that it has emptied the new table
	copies    int    // the number of calls of copyRest
	reached   []byte // the progress at which the last of them has ended
	duplicate error  // its error, if that was ErrDuplicate
}

func migrate(ctx context.Context, to, from handle, convert func(*call, *oldRecord) (newRecord, error)) error {
	m := migration{to: to.beginMaintenance(), from: from.begin(), convert: convert}
	defer m.from.end()
	m.to.claimed = map[string][]byte{}
	if to.client == from.client && to.id() == from.id() {
		err := errorf(store.ErrOptions, "the source is the same table; open the new one with another name")
		return m.to.finish("migrate", err)
	}
	for _, h := range []handle{to, from} {
		if !h.inTx() && h.client.InTx(ctx) {
			return m.to.finish("migrate", engine.ErrCannotJoin)
		}
	}
	for {
		err := m.runRound(ctx)
		if err != errNextRound {
			return m.to.finish("migrate", err)
		}
	}
}

func (m *migration) runRound(ctx context.Context) error {
	// The hold is read first, so it does not belong to a copy of changes that this round misses.
	s, err := m.loadSourceSchema(ctx)
	if err != nil {
		return m.from.wrap("read", err)
	}
	if err := m.advance(ctx); err != nil {
		return err
	}
	return m.releaseSource(ctx, s.Copy.Hold())
}

// advance does the work of a round. It returns nil if the migration has ended.
func (m *migration) advance(ctx context.Context) error {
	state, err := m.loadState(ctx)
	if err != nil {
		return err
	}
	if state.Finished && m.accepts(acceptAllChanges) {
		return nil
	}
	source, err := m.scanSource(ctx, state.position)
	if err != nil {
		return m.from.wrap("read", err)
	}

	switch {
	case state.Finished:
		return m.recheck(ctx, state, source)
	case state.Started():
		return m.resume(ctx, state, source)
	case source.len > 0:
		return m.startOver(ctx, state, source)
	case m.lacksIDs(state, source):
		return m.to.raiseCounter(ctx, source.counter)
	}
	return nil
}

func (m *migration) accepts(word string) bool { return slices.Contains(m.to.types.accepted, word) }

// lacksIDs reports whether the new table could generate a key that the source has generated.
func (m *migration) lacksIDs(state *migrationState, source *sourceState) bool {
	return m.to.key.IsInteger() && state.counter < source.counter
}

// recheck is the round of a migration that has finished.
func (m *migration) recheck(ctx context.Context, state *migrationState, source *sourceState) error {
	if !state.hasDigest {
		return m.adopt(ctx, state, source)
	}
	isUnchanged := state.digest.matches(source.digest, source.now)
	if !isUnchanged && source.len > 0 {
		return m.startOver(ctx, state, source)
	}

	// A source that has been emptied keeps its ID. Later writes to it must not replace what is now the only copy.
	isOnlyCopy := !isUnchanged && source.exists && state.isUnwritten
	live := state.digest.at(source.now)
	mostHaveExpired := 2*len(live.expiring) < len(state.digest.expiring)
	if !isOnlyCopy && !mostHaveExpired && !m.lacksIDs(state, source) {
		return nil
	}
	return m.finish(ctx, state, outcome{live, state.sourceID, source.counter, isOnlyCopy})
}

// adopt is the round of a migration that release e8c63f24 has finished. Only the mark of the source tells whether that
// has changed.
func (m *migration) adopt(ctx context.Context, state *migrationState, source *sourceState) error {
	if source.len == 0 {
		return nil
	}
	hasChanged := source.mark.Outdated || source.mark.ID() != 0
	if !source.mark.Started {
		// That release marks every source that it can write to, so such a source has been created since.
		var err error
		if hasChanged, err = m.isSourceWritable(ctx); err != nil {
			return err
		}
	}
	if hasChanged {
		return m.startOver(ctx, state, source)
	}
	return m.finish(ctx, state, source.outcome(true))
}

// resume is the round of a migration that is in progress.
func (m *migration) resume(ctx context.Context, state *migrationState, source *sourceState) error {
	if !state.hasDigest {
		// Release e8c63f24 has copied the last batch, so only the mark of the source can vouch for the copy.
		isUnchanged := source.mark.Name == validUTF8(m.to.name) && !source.mark.Outdated
		if !isUnchanged {
			return m.startOver(ctx, state, source)
		}
		return cmp.Or(m.storeDigest(ctx, state, source.prefix), errNextRound)
	}

	isComplete := state.position != nil && bytes.Equal(state.progress, m.reached) && source.len > 0
	switch {
	case state.digest.matches(source.digest, source.now):
		return m.finish(ctx, state, source.outcome(false))
	case isComplete && state.sourceID == source.mark.ID() && m.accepts(acceptAllChanges):
		return m.finish(ctx, state, outcome{state.digest, state.sourceID, source.counter, false})
	case !state.digest.matches(source.prefix, source.now):
		return m.startOver(ctx, state, source)
	case m.duplicate != nil:
		return m.duplicate
	case m.copies == maxCopies:
		return m.errKeepsChanging()
	}

	m.copies++
	var err error
	m.reached, err = m.copyRest(ctx, state, source)
	if errors.Is(err, ErrDuplicate) {
		// A unique value may have moved from a record that has been copied to a later one. The next round will tell.
		m.duplicate = err
		return errNextRound
	}
	return cmp.Or(err, errNextRound)
}

func (m *migration) errKeepsChanging() error {
	return errorf(ErrSchema, "the table %.100q keeps changing while it is copied; stop its writers and call Migrate again, "+
		"or give up their changes by adding %q to Options.Accept", m.from.name, acceptAllChanges)
}

// startOver replaces the new table by an empty, unfinished copy. If that could lose data, it calls giveUp instead.
func (m *migration) startOver(ctx context.Context, state *migrationState, source *sourceState) error {
	m.duplicate = nil
	if problem := m.checkDiscard(state, source); problem != "" {
		return m.giveUp(ctx, state, source, problem)
	}
	if m.resets == maxCopies {
		return m.errKeepsChanging()
	}
	if state.Finished {
		if err := m.holdSource(ctx, source); err != nil {
			return err
		}
	}
	if err := m.reset(ctx, state); err != nil {
		return err
	}
	m.resets++
	return errNextRound
}

// giveUp finishes the migration without the changes of the source if the options allow that. Otherwise it returns an
// error for the problem.
func (m *migration) giveUp(ctx context.Context, state *migrationState, source *sourceState, problem string) error {
	word := source.digest.word(state.digest)
	acceptsAll := m.accepts(acceptAllChanges) && !state.InProgress()
	if acceptsAll || m.accepts(word) {
		return m.finish(ctx, state, source.outcome(true))
	}

	// Another process may have finished the copy and dropped the source during the scan.
	if err := m.update(ctx, 0, state, func(*storage.Tx, *schema) error { return nil }); err != nil {
		return err
	}
	return errorf(ErrSchema, "%s; drop the new table to copy the old one again, or, to keep the new table as it is and "+
		"give up what it lacks, add %q to its Options.Accept", problem, word)
}

// checkDiscard returns the reason why the new table may have data that the source lacks, or "" if there is none.
func (m *migration) checkDiscard(state *migrationState, source *sourceState) (problem string) {
	// A source without its ID may have been dropped, and then have got a few writes from an earlier release. It is taken
	// to have been reloaded only if it is large enough, and the copy has never been used or the source never had an ID.
	isSameTable := state.sourceID != 0 && state.sourceID == source.mark.ID()
	isReloaded := source.len >= state.len && (!state.Finished || state.sourceID == 0)

	switch {
	case state.Finished && !state.isUnwritten:
		problem = "the table %.100q has changed since it was copied, and the new table may have changes of its own"
	case state.len == 0:
		return ""
	case !state.Started():
		problem = "it already has records that do not come from the table %.100q"
	case source.len == 0:
		problem = "the table %.100q was emptied or dropped before all its records had been copied"
	case isSameTable || isReloaded:
		return ""
	default:
		problem = "the table %.100q has changed since it was copied, and may have been dropped and created again"
	}
	return fmt.Sprintf(problem, m.from.name)
}

// copyRest copies the records that follow state, at least up to the last one that the scan has seen. It returns the
// progress at the end, or nil if another process has ended the copy.
func (m *migration) copyRest(ctx context.Context, state *migrationState, source *sourceState) (reached []byte, _ error) {
	sourceID, err := m.identifySource(ctx, source)
	if err != nil {
		return nil, err
	}
	current := state.checkpoint
	for bytes.Compare(current.position, source.last) < 0 {
		batch, err := m.readSource(ctx, current.position)
		if err != nil {
			return nil, m.from.wrap("read", err)
		}
		if batch.last == nil {
			break
		}
		if current.sourceID == 0 {
			current.sourceID = sourceID
		}

		err = m.copyBatch(ctx, &current, batch)
		if err == errNextRound {
			// Another process has been faster. Following it costs less than a new round, which would scan the source.
			current, err = m.loadCheckpoint(ctx)
		}
		if err != nil || !current.InProgress() {
			return nil, err
		}
	}
	return current.progress, nil
}

// copyBatch inserts a batch that follows current, and advances current.
func (m *migration) copyBatch(ctx context.Context, current *checkpoint, batch sourceBatch) error {
	records := batch.records
	converted, err := m.convertAll(records)
	if err != nil {
		return err
	}

	c := m.to
	for {
		var n int
		var next checkpoint
		c.releaseTx()
		_, err := c.write(ctx, func(tx *storage.Tx, s *schema) error {
			if err := current.checkCurrent(tx, s); err != nil {
				return err
			}
			var reached []byte
			n, reached = fitBatch(tx, records, batch.last)
			var copied digest
			for i := range n {
				copied.add(&records[i])
			}
			next = current.advance(tx, reached, copied)

			i, err := c.insertAll(tx, s, converted[:n])
			if errors.Is(err, ErrDuplicate) || errors.Is(err, store.ErrTooLong) {
				return m.from.recordError(records[i].key, err)
			}
			return err
		})
		if err != nil {
			return err
		}
		*current = next
		if n == len(records) {
			return nil
		}
		records = records[n:]
		converted = converted[n:]
	}
}

// convertAll returns the new records for a batch of the source.
func (m *migration) convertAll(records []oldRecord) ([]newRecord, error) {
	converted := make([]newRecord, len(records))
	keys := make(map[string]bool, len(records))
	for i := range records {
		r, err := m.convert(m.to, &records[i])
		if err != nil {
			return nil, m.from.recordError(records[i].key, err)
		}
		if keys[string(r.key)] {
			return nil, m.from.recordError(records[i].key, m.to.duplicate("", r.key))
		}
		keys[string(r.key)] = true
		r.deadline = records[i].stored.Deadline
		converted[i] = r
	}
	return converted, nil
}
