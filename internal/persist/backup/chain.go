package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/residedb/reside/persist"
)

// This file finds and downloads the entries of a chain.

// An object is an entry with its body.
type object struct {
	Entry
	body []byte
}

// header returns the entry with the given sequence number, without downloading its body.
func (c *client) header(ctx context.Context, sequence int64) (Entry, error) {
	return read(ctx, c, entryName(sequence), func(r io.Reader) (Entry, error) { return readHeader(r, sequence) })
}

// object returns the entry with the given sequence number, and its body unless that is larger than limit.
func (c *client) object(ctx context.Context, sequence, limit int64) (object, error) {
	return read(ctx, c, entryName(sequence), func(r io.Reader) (o object, err error) {
		o.Entry, err = readHeader(r, sequence)
		if err == nil && o.Size <= limit {
			o.body, err = readBody(r, &o.Entry)
		}
		return o, err
	})
}

// errNoEntries is the error of a bucket that has snapshots, but no chain.
var errNoEntries = corrupt(entryPrefix, 0, "the bucket has snapshots, but their entries are missing")

// head returns the last entry of the chain, or the zero Entry if the bucket holds no backup.
func (c *client) head(ctx context.Context) (Entry, error) {
	snapshots, err := c.list(ctx, snapshotPrefix, "", parseSnapshotName)
	if err != nil {
		return Entry{}, err
	}

	// The entry before the one in a snapshot's name existed when that upload began, so earlier ones need no listing.
	after := ""
	if len(snapshots) > 0 {
		next, _ := parseSnapshotName(snapshots[len(snapshots)-1])
		after = entryName(max(next-2, 0))
	}
	entries, err := c.list(ctx, entryPrefix, after, parseEntryName)

	// A snapshot may be ahead of the chain, as in a copy that was made while the backup was written.
	if err == nil && len(entries) == 0 && after != "" {
		entries, err = c.list(ctx, entryPrefix, "", parseEntryName)
	}
	switch {
	case err != nil:
		return Entry{}, err
	case len(entries) == 0 && len(snapshots) > 0:
		return Entry{}, errNoEntries
	case len(entries) == 0:
		return Entry{}, nil
	}
	last, _ := parseEntryName(entries[len(entries)-1])
	e, err := c.header(ctx, last)
	if errors.Is(err, persist.ErrCorrupt) {
		return e, fmt.Errorf("%w; it is the last entry, so delete it to continue without the writes that it may hold", err)
	}
	return e, err
}

// checkExist returns errMissing unless all objects that a restore from head needs exist. It does not read them.
func (c *client) checkExist(ctx context.Context, head *Entry) error {
	names, err := c.list(ctx, entryPrefix, entryName(head.Base.From-1), parseEntryName)
	if err != nil {
		return err
	}
	for i := range head.Sequence - head.Base.From + 1 {
		if want := entryName(head.Base.From + i); i >= int64(len(names)) || names[i] != want {
			return missing(want)
		}
	}
	return c.checkSnapshot(ctx, head.Base)
}

// checkSnapshot returns errMissing unless s exists. It does not read it.
func (c *client) checkSnapshot(ctx context.Context, s Snapshot) error {
	if s.Name == "" {
		return nil
	}
	_, err := read(ctx, c, s.Name, func(io.Reader) (struct{}, error) { return struct{}{}, nil })
	return err
}

// search returns the last entry from first to last for which isLater is false, or the zero Entry if it finds none.
// isLater should be false up to some entry, and true from then on. An entry that is missing or corrupt counts as later
// if unreadableIsLater is set, so the result may then be too early. O(log n) requests.
func (c *client) search(ctx context.Context, first, last int64, isLater func(*Entry) bool, unreadableIsLater bool) (Entry, error) {
	var found Entry
	for first <= last {
		middle := first + (last-first)/2
		e, err := c.header(ctx, middle)
		unreadable := errors.Is(err, persist.ErrCorrupt)
		switch {
		case unreadable && unreadableIsLater:
			last = middle - 1
		case unreadable:
			first = middle + 1
		case err != nil:
			return Entry{}, err
		case isLater(&e):
			last = middle - 1
		default:
			found = e
			first = middle + 1
		}
	}
	return found, nil
}

// parallelRequests is the number of entries that are downloaded or deleted at a time.
const parallelRequests = 64

// walk calls visit for the entries from first to last in order, and checks that each follows the one before. For an
// entry that is missing or corrupt, visit gets the error instead. It stops at the first error that visit returns.
func (c *client) walk(ctx context.Context, first, last int64, visit func(*object, error) error) error {
	var downloads sync.WaitGroup
	defer downloads.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	type result struct {
		object
		err error
	}
	var pending []chan result
	fetch := func(sequence, limit int64) chan result {
		done := make(chan result, 1)
		downloads.Go(func() {
			o, err := c.object(ctx, sequence, limit)
			done <- result{o, err}
		})
		return done
	}

	var previous Entry
	for next := first; next <= last || len(pending) > 0; {
		// The downloads share maxBatchBytes, on the assumption that entries are as large as the last one.
		limit := max(2*previous.Size, maxBatchBytes/parallelRequests)
		for ; next <= last && len(pending) < int(max(maxBatchBytes/limit, 2)); next++ {
			pending = append(pending, fetch(next, limit))
		}
		r := <-pending[0]
		pending = pending[1:]
		if r.err == nil && int64(len(r.body)) < r.Size {
			r = <-fetch(r.Sequence, r.Size)
		}

		if r.err != nil && !errors.Is(r.err, persist.ErrCorrupt) {
			return r.err
		}
		if r.err == nil && previous.Sequence != 0 && !r.follows(&previous) {
			return corrupt(r.Name(), 0, "the entry does not continue "+previous.Name()+", so one of them is foreign")
		}
		if err := visit(&r.object, r.err); err != nil {
			return err
		}
		previous = r.Entry
	}
	return nil
}

// follows reports whether e is the successor of previous.
func (e *Entry) follows(previous *Entry) bool {
	return e.Previous == previous.ID && (e.Kind == KindReset || e.After == previous.Position)
}
