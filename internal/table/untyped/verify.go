package untyped

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/table/storage"
)

// A Finding is a result of Verify.
type Finding struct {
	Key  []byte // of the record, or nil if the finding concerns the table
	Text string

	// IsDuplicate reports that the record only shares the value of a unique index with another. A writer that lacks
	// the index can cause that, so the table is not corrupt.
	IsDuplicate bool
}

// Verify checks that the members of the sorted set are exactly those that the records list. It cannot check that the
// index functions would give those entries. It calls report for each finding, and progress with each number of members
// that it has checked. The table may be in use. O(n log n).
func (t *Table) Verify(ctx context.Context, report func(Finding), progress func(int)) error {
	v := verifier{Table: t, report: report}
	err := t.transact(ctx, 0, func(tx *storage.Tx) error {
		if err := t.checkIntact(tx); err != nil {
			return err
		}
		v.unlisted = tx.NumRecords(t.Schema) - tx.Count(tx.Bounds(storage.Keys, "", ""))
		return nil
	})
	if err != nil {
		return err
	}

	s := storage.Span{Low: storage.Pending.Append(nil), High: storage.MaxSection.Append(nil), Limit: BatchSize, Prefetch: true}
	for {
		checked, last, err := v.checkBatch(ctx, s)
		if err != nil {
			return err
		}
		progress(checked)
		if last == nil {
			break
		}
		skipThrough(&s, last)
	}

	if v.unlisted > 0 {
		v.add(nil, "records that are missing from the order of the keys: %d", v.unlisted)
	}
	return nil
}

// A verifier holds the state of Verify.
type verifier struct {
	*Table
	report   func(Finding)
	unlisted int64  // the number of records without a member in the section Keys
	previous []byte // the last member of a unique index that has an unexpired record
}

func (v *verifier) add(key []byte, format string, args ...any) {
	v.report(Finding{Key: key, Text: fmt.Sprintf(format, args...)})
}

// A reference is a member with the record that it refers to.
type reference struct {
	member []byte
	record Record
	isLive bool
}

// checkBatch checks the first members of s. It returns their number, and the last unless it has reached the end of s.
//
// On a server, a step runs until it reads nothing new. One that read the members, their records and then the other
// members of those would rarely end while the table is written. So each step's reads depend on at most one result.
func (v *verifier) checkBatch(ctx context.Context, s storage.Span) (checked int, last []byte, err error) {
	var references []reference
	var expected [][]byte
	err = v.transact(ctx, 0, func(tx *storage.Tx) error {
		if err := v.checkIntact(tx); err != nil {
			return err
		}
		references = references[:0]
		expected = expected[:0]
		last = eachMember(tx, s, func(member []byte, r Record) {
			references = append(references, reference{bytes.Clone(member), r.clone(), tx.Live(&r.Record)})
			if section, _ := storage.CutSection(member); section != storage.Keys || !r.Exists() {
				return
			}
			for _, other := range tx.MembersOf(r.Key, &r.Record)[1:] { // the first is that of the key
				expected = append(expected, bytes.Clone(other))
			}
		})
		return nil
	})
	if err != nil {
		return 0, nil, err
	}
	for _, r := range references {
		v.checkReference(r)
	}

	// A record may have changed since the first step, so a missing member is checked again together with its record.
	missing, err := v.selectMembers(ctx, expected, isMissing)
	if err != nil {
		return 0, nil, err
	}
	missing, err = v.selectMembers(ctx, missing, func(tx *storage.Tx, member []byte) bool {
		entry, key := storage.SplitMember(member)
		r := readRecord(tx, key)
		return isMissing(tx, member) && lists(r, entry)
	})
	for _, member := range missing {
		if entry, key := storage.SplitMember(member); err == nil && v.isInUse(entry) {
			v.add(key, "%s lacks an entry of the record", v.describe(entry))
		}
	}
	return len(references), last, err
}

func isMissing(tx *storage.Tx, member []byte) bool {
	return tx.Count(member, slices.Concat(member, []byte{0})) == 0
}

// selectMembers returns the members for which keep reports true. A record can have many, so it takes several steps.
func (v *verifier) selectMembers(
	ctx context.Context, members [][]byte, keep func(*storage.Tx, []byte) bool,
) (selected [][]byte, _ error) {
	for batch := range slices.Chunk(members, BatchSize) {
		start := len(selected)
		err := v.transact(ctx, 0, func(tx *storage.Tx) error {
			if err := v.checkIntact(tx); err != nil {
				return err
			}
			selected = selected[:start]
			for _, member := range batch {
				if keep(tx, member) {
					selected = append(selected, member)
				}
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return selected, nil
}

// checkReference checks that the record of a member exists, and lists it.
func (v *verifier) checkReference(ref reference) {
	r := ref.record
	entry, _ := storage.SplitMember(ref.member)
	section, _ := storage.CutSection(entry)
	switch {
	case len(entry) == 0:
		v.add(nil, "an index entry is malformed")
	case section == storage.Keys && r.Err != nil:
		v.add(r.Key, "%v", r.Err)
	case section == storage.Keys && !r.Exists():
		v.unlisted++ // the difference of the counts has hidden one
		v.add(r.Key, "the record was deleted by other means")
	case section == storage.Keys || r.Err != nil || !v.isInUse(entry):
		return
	case !r.Exists():
		v.add(r.Key, "%s refers to a record that does not exist", v.describe(entry))
	case !lists(r, entry):
		v.add(r.Key, "%s has an entry that the record lacks", v.describe(entry))
	case ref.isLive:
		v.checkUnique(section, ref.member)
	}
}

// lists reports whether r should have a member with the given entry, which is not in the section Keys.
func lists(r Record, entry []byte) bool {
	if section, _ := storage.CutSection(entry); section == storage.Expiry {
		return r.Deadline != 0 && bytes.Equal(entry, storage.AppendExpiryEntry(nil, r.Deadline))
	}
	return r.Entries.Skip(entry)
}

// checkUnique reports a member of a unique index that has the value of the previous one.
func (v *verifier) checkUnique(section storage.Section, member []byte) {
	x := v.index(section)
	if x == nil || !x.Unique {
		return
	}
	entry, key := storage.SplitMember(member)
	if previous, other := storage.SplitMember(v.previous); bytes.Equal(previous, entry) {
		text := fmt.Sprintf("it has the same value in the unique index %q as the record %s", x.Name, v.AppendKey(nil, other))
		v.report(Finding{key, text, true})
	}
	v.previous = member
}

// indexOf returns the section of the index that entry belongs to, or is pending for.
func indexOf(entry []byte) storage.Section {
	section, rest := storage.CutSection(entry)
	if section == storage.Pending {
		section, _ = storage.CutSection(rest)
	}
	return section
}

// isInUse reports whether entry does not belong to a dropped index, whose entries are removed gradually.
func (v *verifier) isInUse(entry []byte) bool {
	section := indexOf(entry)
	return section == storage.Expiry || v.index(section) != nil
}

// describe names the section of an entry that is in use.
func (v *verifier) describe(entry []byte) string {
	if x := v.index(indexOf(entry)); x != nil {
		return fmt.Sprintf("the index %q", x.Name)
	}
	return "the list of TTLs"
}
