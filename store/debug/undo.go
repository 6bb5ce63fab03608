package debug

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/overcommit"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/table/tagged"
	"github.com/residedb/reside/internal/table/untyped"
)

// This file retains removed records, and restores them.

const (
	undoPeriod      = time.Hour
	maxRemovedBytes = 16 << 20
	removalOverhead = 512 // about the bytes of a removal besides its key, value and link

	maxShownRemovals = 5 // of one key
)

var (
	errNotRetained = errors.New("the removed record is no longer retained")
	errKeyInUse    = errors.New("the key of the removed record is in use")
	errRestored    = errors.New("the removed record is already stored")
	errExpired     = errors.New("the TTL of the removed record has ended")
)

// A removal is a record that a form has removed. It is immutable.
type removal struct {
	link, digest string // of the record; together they identify the removal
	record       untyped.Record
	table        handles.TableName
	key, value   clipped // the start of their text, for the list of removals
	unconfirmed  bool    // the store may not have removed the record
	end          time.Time
	timer        *time.Timer // drops the removal at its end
}

func newRemoval(t *untyped.Table, record untyped.Record, unconfirmed bool) *removal {
	value, _ := t.Codec.AppendJSON(nil, record.Value)
	return &removal{
		link: recordLink(t, record.Key), digest: digestOf(record), record: record, table: t.Name,
		key: clip(tagged.Plain(t.AppendKey(nil, record.Key)), maxListedKey), value: clip(tagged.Plain(value), maxText),
		unconfirmed: unconfirmed, end: time.Now().Add(undoPeriod),
	}
}

func (r *removal) size() int {
	return removalOverhead + len(r.link) + len(r.record.Key) + len(r.record.Raw) + len(r.key.head) + len(r.value.head)
}

// obstacle returns the reason why r cannot be undone while its key has the record current, or nil.
func (r *removal) obstacle(t *untyped.Table, current untyped.Record) error {
	switch {
	case digestOf(current) == r.digest:
		return errRestored
	case current.Exists():
		return errKeyInUse
	case r.record.Deadline != 0 && r.record.Deadline <= t.Now():
		return errExpired
	}
	return nil
}

// removals retains each removal for undoPeriod. Beyond maxRemovedBytes, it drops the oldest. It is safe for concurrent
// use.
type removals struct {
	mu    sync.Mutex
	list  []*removal // oldest first
	bytes int
}

// add retains r, in place of an earlier removal of an equal record.
func (rs *removals) add(r *removal) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	isEqual := func(other *removal) bool { return other.link == r.link && other.digest == r.digest }
	rs.dropAt(slices.IndexFunc(rs.list, isEqual))
	r.timer = time.AfterFunc(undoPeriod, func() { rs.drop(r) })
	rs.list = append(rs.list, r)
	rs.bytes += r.size()
	for rs.bytes > maxRemovedBytes {
		rs.dropAt(0)
	}
}

// find returns the removal of the record with the given link and digest, or nil.
func (rs *removals) find(link, digest string) *removal {
	for _, r := range rs.of(link) {
		if r.digest == digest {
			return r
		}
	}
	return nil
}

// of returns the removals of the records with the given link, the latest first.
func (rs *removals) of(link string) []*removal {
	return slices.DeleteFunc(rs.all(), func(r *removal) bool { return r.link != link })
}

// all returns the removals, the latest first.
func (rs *removals) all() []*removal {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	all := slices.Clone(rs.list)
	slices.Reverse(all)
	return all
}

func (rs *removals) drop(r *removal) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.dropAt(slices.Index(rs.list, r))
}

func (rs *removals) clear() {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for len(rs.list) > 0 {
		rs.dropAt(len(rs.list) - 1)
	}
}

// dropAt drops the removal at index i, unless i is negative. The caller must hold rs.mu.
func (rs *removals) dropAt(i int) {
	if i < 0 {
		return
	}
	rs.list[i].timer.Stop()
	rs.bytes -= rs.list[i].size()
	rs.list = slices.Delete(rs.list, i, i+1)
}

// remove removes the record old, and retains it unless it is too large.
func (h *Handler) remove(ctx context.Context, t *untyped.Table, typed handles.Table, old untyped.Record) error {
	err := typed.Replace(ctx, old.Key, old.Value, nil, 0)
	mayBeRemoved := err == nil || isUnknown(err)
	if mayBeRemoved && old.Exists() && len(old.Value) <= maxRecord {
		h.removals.add(newRemoval(t, old, err != nil))
	}
	return err
}

// restore undoes the removal of the record with the given digest. Its key now has the record current.
func (h *Handler) restore(ctx context.Context, t *untyped.Table, typed handles.Table, current untyped.Record, digest string) error {
	r := h.removals.find(recordLink(t, current.Key), digest)
	if r == nil && current.Exists() && digestOf(current) == digest {
		return errRestored
	}
	if r == nil {
		return errNotRetained
	}
	if err := r.obstacle(t, current); err != nil {
		return err
	}

	// A full store accepts a removal, so it must accept its undo. That adds no more than the removal has freed.
	err := typed.Replace(overcommit.With(ctx), current.Key, nil, r.record.Value, r.record.Deadline)
	if err != nil {
		return err
	}
	h.removals.drop(r)
	return nil
}

// undoRefusal returns the explanation for one of the errors of this file, or "" for another error.
func undoRefusal(err error) string {
	switch err {
	case errNotRetained:
		return fmt.Sprintf("The removed record is no longer retained: the removal was undone already, is older than "+
			"%.0f minutes, or was followed by %s of other removals.", undoPeriod.Minutes(), formatBytes(maxRemovedBytes))
	case errKeyInUse:
		return "The removal cannot be undone while another record has the key."
	case errRestored:
		return "The record is already stored."
	case errExpired:
		return "The removal cannot be undone, because the record would have expired by now."
	}
	return ""
}

// undoTerms tells the user whether a removal of record can be undone. period says for how long it is retained.
func undoTerms(typed handles.Table, record untyped.Record, period string) string {
	if len(record.Value) > maxRecord {
		return "This cannot be undone, because the record is larger than " + formatBytes(maxRecord) + "."
	}
	if _, err := typed.Normalize(record.Key, record.Value, record.Value); err != nil {
		return "The program cannot read this record, so it may refuse to restore it. Keep a copy of the text."
	}
	terms := "This page can undo the removal " + period + ", unless the program restarts, later removals exceed " +
		formatBytes(maxRemovedBytes) + ", or another record takes the key or a unique value."
	if record.Deadline != 0 {
		terms += " It cannot do so after the record's TTL has ended."
	}
	return terms
}

// A removalView shows a removed record on the page of its key.
type removalView struct {
	Digest      string
	JSON        string // "" if it is too long
	Value       text
	Unconfirmed bool
	CanUndo     bool
	Note        string // the limits of the undo, or why there is none
}

// removalViews returns the latest removals of records that had the key of current.
func (h *Handler) removalViews(t *untyped.Table, typed handles.Table, current untyped.Record) (views []removalView) {
	for _, r := range h.removals.of(recordLink(t, current.Key)) {
		err := r.obstacle(t, current)
		if err == errRestored || len(views) == maxShownRemovals {
			continue
		}
		v := removalView{
			Digest: r.digest, JSON: textOf(t, r.record), Unconfirmed: r.unconfirmed, CanUndo: err == nil, Note: undoRefusal(err),
		}
		v.Value = text{Spans: spans([]byte(v.JSON), true)}
		if v.CanUndo {
			v.Note = undoTerms(typed, r.record, "until "+formatClock(r.end)+" UTC")
		}
		views = append(views, v)
	}
	return views
}
