package table

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/residedb/reside/internal/table/storage"
)

// This file stores the state of a migration in the new table. The progress field of the migration's section has:
//
//	during the copy   the last position that has been copied, the source's ID, the digest's sum, and two zero bytes
//	at the end        the source's ID, the digest's sum, and its expiring records
//
// Each batch rewrites the field, so until the end the expiring records are in the sorted set, in one member for each
// batch.
//
// In data of release e8c63f24, the field has only the position, and a finished migration has no field.

// A checkpoint is the part of a migration's state that each batch advances.
type checkpoint struct {
	storage.Migration
	progress []byte // the stored field, from which the following are parsed

	position  []byte // the last one in the source that has been copied; nil at the start and at the end
	hasDigest bool   // false if release e8c63f24 has written the field
	sourceID  uint64 // 0 if the source could not be marked
	digest    digest // of the records that have been copied; during the copy, only loadState sets the expiring ones
}

// pairSize is the size of the source's ID and the digest's sum.
const pairSize = 16

// digestSection has the members with the expiring records. No index has it, so the checks of every release pass them.
const digestSection = storage.MaxSection

// readCheckpoint returns the checkpoint in a step on the new table.
func readCheckpoint(tx *storage.Tx, s *schema) checkpoint {
	if !s.Migration.Started() {
		return checkpoint{}
	}
	progress := bytes.Clone(tx.Field(storage.ProgressField(s.Migration.Section)))
	p := checkpoint{Migration: s.Migration, progress: progress}
	body, isLongForm := bytes.CutSuffix(progress, []byte(storage.EmptyKeyEnd))
	switch {
	case p.Finished && len(progress) >= pairSize:
		p.hasDigest = true
		p.sourceID, p.digest.sum = readPair(progress)
		p.digest.expiring = progress[pairSize:]
	case p.Finished:
		// It has neither a position nor a digest.
	case isLongForm && len(body) > pairSize:
		p.hasDigest = true
		p.position = body[:len(body)-pairSize]
		p.sourceID, p.digest.sum = readPair(body[len(p.position):])
	default:
		p.hasDigest = progress == nil // nothing has been copied
		p.position = progress
	}
	return p
}

// checkCurrent returns errNextRound unless p is the stored checkpoint. Equal checkpoints have equal digests, so it does
// not matter whether the copy has started over in between.
func (p *checkpoint) checkCurrent(tx *storage.Tx, s *schema) error {
	stored := readCheckpoint(tx, s)
	if stored.Migration != p.Migration || !bytes.Equal(stored.progress, p.progress) {
		return errNextRound
	}
	return nil
}

// advance queues the writes that add the records in copied, which end at position. It returns the new checkpoint.
func (p *checkpoint) advance(tx *storage.Tx, position []byte, copied digest) checkpoint {
	next := checkpoint{Migration: p.Migration, position: position, hasDigest: true, sourceID: p.sourceID}
	next.digest.sum = p.digest.sum + copied.sum
	next.progress = slices.Concat(position, appendNumbers(nil, next.sourceID, next.digest.sum), []byte(storage.EmptyKeyEnd))
	tx.SetField(storage.ProgressField(p.Section), next.progress)
	if len(copied.expiring) > 0 {
		tx.AddMember(slices.Concat(digestSection.Append(nil), copied.expiring, []byte(storage.EmptyKeyEnd)))
	}
	return next
}

// digestMembers returns the members that advance has added.
func digestMembers(tx *storage.Tx) [][]byte {
	low, high := tx.Bounds(digestSection, "", "")
	return tx.Members(storage.Span{Low: low, High: high, Limit: 1 << 30})
}

// A migrationState is the state of the new table at the start of a round.
type migrationState struct {
	checkpoint
	isUnwritten bool  // the table is known to have had no other writes since the copy began
	len         int64 // the number of unexpired records
	cutoff      int64 // the result of storage.Tx.Overdue
	counter     int64 // of IDs
}

// isUnwritten reports whether the mark that reset has stored shows no write.
func isUnwritten(s *schema) bool { return s.Copy.ID() != 0 && !s.Copy.Outdated }

// validUTF8 returns a name as it is read back from JSON, which replaces each byte that is not UTF-8.
func validUTF8(name string) string { return string([]rune(name)) }

func (m *migration) loadState(ctx context.Context) (state *migrationState, _ error) {
	m.to.releaseTx()
	_, err := m.to.transact(ctx, 0, checkIntact, func(tx *storage.Tx, s *schema) error {
		if err := m.checkSourceName(s); err != nil {
			return err
		}
		state = &migrationState{checkpoint: readCheckpoint(tx, s), counter: tx.StoredCounter()}
		state.isUnwritten = state.hasDigest && isUnwritten(s)
		if state.InProgress() {
			for _, member := range digestMembers(tx) {
				_, rest := storage.CutSection(member)
				state.digest.expiring = append(state.digest.expiring, bytes.TrimSuffix(rest, []byte(storage.EmptyKeyEnd))...)
			}
		}

		state.cutoff = tx.Overdue()
		state.len = tx.CountLive(state.cutoff)
		return nil
	})
	return state, err
}

func (m *migration) loadCheckpoint(ctx context.Context) (p checkpoint, _ error) {
	m.to.releaseTx()
	_, err := m.to.transact(ctx, 0, checkIntact, func(tx *storage.Tx, s *schema) error {
		p = readCheckpoint(tx, s)
		return m.checkSourceName(s)
	})
	return p, err
}

func (m *migration) checkSourceName(s *schema) error {
	if stored := s.Migration; stored.Started() && stored.Source != validUTF8(m.from.name) {
		return errorf(ErrSchema, "it has been migrated from the table %.100q, not from %.100q", stored.Source, m.from.name)
	}
	return nil
}

// update runs step on the new table if its checkpoint is that of state. Otherwise it returns errNextRound.
func (m *migration) update(ctx context.Context, mode storage.Mode, state *migrationState, step stepFunc) error {
	m.to.releaseTx()
	_, err := m.to.transact(ctx, mode, checkIntact, func(tx *storage.Tx, s *schema) error {
		if err := state.checkCurrent(tx, s); err != nil {
			return err
		}
		return step(tx, s)
	})
	return err
}

// withMigration returns a copy of s that has a migration from the source.
func (m *migration) withMigration(s *schema, finished bool) (_ *storage.Schema, err error) {
	changed := s.Clone()
	if !s.Migration.Started() {
		changed.Migration.Source = validUTF8(m.from.name)
		changed.Migration.Section, err = newSection(changed)
	}
	changed.Migration.Finished = finished
	return changed, err
}

// reset atomically replaces the new table by an empty one whose migration is in progress.
func (m *migration) reset(ctx context.Context, state *migrationState) error {
	id := newTableID()
	return m.update(ctx, storage.Writes, state, func(tx *storage.Tx, s *schema) error {
		// Another process may have written to the table since the state was loaded.
		if state.Finished && !isUnwritten(s) {
			return errNextRound
		}
		if !state.Started() && tx.CountLive(state.cutoff) > 0 {
			return errNextRound
		}

		changed, err := m.withMigration(s, false)
		if err != nil {
			return err
		}
		changed.Types = m.to.describe(s.Types)
		changed.Copy = storage.NewCopy(cmp.Or(s.Copy.ID(), id)) // the table may be the source of a later migration
		changed.Dropped = nil
		for i := range changed.Indexes {
			changed.Indexes[i].Building = false // there is no record to index
		}

		tx.Drop()
		tx.Mark()
		tx.SetSchema(changed.Encode())
		if counter := tx.StoredCounter(); counter != 0 {
			tx.SetCounter(counter)
		}
		return nil
	})
}

// storeDigest adds the digest to a checkpoint that lacks one.
func (m *migration) storeDigest(ctx context.Context, state *migrationState, copied digest) error {
	return m.update(ctx, storage.Writes|storage.Grows, state, func(tx *storage.Tx, _ *schema) error {
		removeDigestMembers(tx)
		state.advance(tx, state.position, copied)
		return nil
	})
}

func removeDigestMembers(tx *storage.Tx) {
	for _, member := range digestMembers(tx) {
		tx.RemoveMember(member)
	}
}

// An outcome is the state of a migration that has finished.
type outcome struct {
	digest   digest // of the source, from which on its changes count
	sourceID uint64
	counter  int64 // of the source's IDs
	differs  bool  // the new table may have data that the source lacks, so it must never be discarded
}

// finish stores the outcome of the migration.
func (m *migration) finish(ctx context.Context, state *migrationState, o outcome) error {
	mode := storage.Writes
	if !state.InProgress() {
		mode |= storage.Optional
	}
	progress := append(appendNumbers(nil, o.sourceID, o.digest.sum), o.digest.expiring...)
	err := m.update(ctx, mode, state, func(tx *storage.Tx, s *schema) error {
		if !s.exists { // it has just been dropped
			return errNextRound
		}
		changed, err := m.withMigration(s, true)
		if err != nil {
			return err
		}
		if o.differs && isUnwritten(s) {
			changed.Copy.Outdated = true
		}
		tx.SetSchema(changed.Encode())
		tx.SetField(storage.ProgressField(changed.Migration.Section), progress)
		removeDigestMembers(tx)
		if m.to.key.IsInteger() {
			tx.RaiseCounter(o.counter)
		}
		return nil
	})

	// A process that cannot write can use a table that is whole. The next one that can write stores the outcome.
	if !state.InProgress() && m.to.cannotWrite(err) {
		return nil
	}
	return err
}
