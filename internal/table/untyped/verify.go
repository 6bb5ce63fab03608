package untyped

import (
	"bytes"
	"context"
	"fmt"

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
// that it has checked. Each batch is checked atomically, so the table may be in use. O(n log n).
func (t *Table) Verify(ctx context.Context, report func(Finding), progress func(int)) error {
	var unlisted int64
	err := t.run(ctx, 0, func(tx *storage.Tx) error {
		unlisted = tx.NumRecords(t.Schema) - tx.Count(tx.Bounds(storage.Keys, "", ""))
		return nil
	})
	if err != nil {
		return err
	}

	s := storage.Span{Low: storage.Pending.Append(nil), High: storage.MaxSection.Append(nil), Limit: BatchSize, Prefetch: true}
	for {
		var v verifier
		var last []byte
		err := t.run(ctx, 0, func(tx *storage.Tx) error {
			v = verifier{Decoder: t.Decoder, tx: tx}
			last = eachMember(tx, s, v.check)
			return nil
		})
		if err != nil {
			return err
		}
		for _, f := range v.findings {
			report(f)
		}
		progress(v.members)
		unlisted += v.missing
		if last == nil {
			break
		}
		skipThrough(&s, last)
	}

	if unlisted > 0 {
		report(Finding{Text: fmt.Sprintf("records that are missing from the order of the keys: %d; %s", unlisted, rebuild)})
	}
	return nil
}

// A verifier checks one batch of members.
type verifier struct {
	Decoder
	tx       *storage.Tx
	previous []byte // the entry of the previous member
	members  int
	missing  int64 // the number of keys without a record
	findings []Finding
}

func (v *verifier) add(key []byte, format string, args ...any) {
	v.findings = append(v.findings, Finding{Key: bytes.Clone(key), Text: fmt.Sprintf(format, args...)})
}

// check checks a member, which refers to r.
func (v *verifier) check(member []byte, r Record) {
	v.members++
	entry, _ := storage.SplitMember(member)
	section, _ := storage.CutSection(entry)
	switch {
	case len(entry) == 0:
		v.add(nil, "an index entry is malformed; %s", rebuild)
	case section == storage.Keys:
		v.checkRecord(r)
	case r.Err != nil || !v.isInUse(entry): // the check of its key reports a malformed record
	case !r.Exists():
		v.add(r.Key, "%s refers to a record that does not exist; %s", v.describe(entry), rebuild)
	case !lists(r, entry):
		v.add(r.Key, "%s has an entry that the record lacks; %s", v.describe(entry), rebuild)
	default:
		v.checkUnique(entry, r)
	}
	v.previous = entry
}

// lists reports whether r should have a member with the given entry, which is not in the section Keys.
func lists(r Record, entry []byte) bool {
	if section, _ := storage.CutSection(entry); section == storage.Expiry {
		return r.Deadline != 0 && bytes.Equal(entry, storage.AppendExpiryEntry(nil, r.Deadline))
	}
	return r.Entries.Skip(entry)
}

// checkRecord checks that r, whose key is in the sorted set, exists and has all its other members.
func (v *verifier) checkRecord(r Record) {
	if r.Err != nil {
		v.add(r.Key, "%v", r.Err)
		return
	}
	if !r.Exists() {
		v.missing++
		v.add(r.Key, "the record was deleted by other means; restore it, or %s", rebuild)
		return
	}
	for _, member := range v.tx.MembersOf(r.Key, &r.Record)[1:] { // the first is that of the key
		entry, _ := storage.SplitMember(member)
		if v.isInUse(entry) && v.tx.Count(member, append(member, 0)) == 0 {
			v.add(r.Key, "%s lacks an entry of the record; %s", v.describe(entry), rebuild)
		}
	}
}

// checkUnique reports r if an earlier record has the same entry in a unique index.
func (v *verifier) checkUnique(entry []byte, r Record) {
	section, _ := storage.CutSection(entry)
	x := v.index(section)
	mayRepeat := v.previous == nil || bytes.Equal(entry, v.previous)
	if x == nil || !x.Unique || !mayRepeat || !v.tx.Live(&r.Record) {
		return
	}
	// The earlier member may be in the previous batch.
	before := storage.Span{Low: entry, High: storage.AppendMember(nil, entry, r.Key), Reverse: true, Limit: 1, Prefetch: true}
	for _, member := range v.tx.Members(before) {
		_, key := storage.SplitMember(member)
		if other := liveRecord(v.tx, key); other.Exists() {
			text := fmt.Sprintf("it has the same value in the unique index %q as the record %s", x.Name, v.AppendKey(nil, key))
			v.findings = append(v.findings, Finding{bytes.Clone(r.Key), text, true})
		}
	}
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
