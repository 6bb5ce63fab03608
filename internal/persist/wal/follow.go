package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/residedb/reside/internal/wire/bufpool"
	"github.com/residedb/reside/persist"
)

// This file lets a continuous backup read the log while it is written, and retains the segments that it has yet to
// read.

// A cursor is the place at which Read has stopped, so that the next call need not scan the segment from its start.
type cursor struct {
	name   fileName
	offset int64
	coder  coder
	block  block // for reuse
}

// Read calls apply with consecutive batches of the records of history after position after, until apply returns false
// or has received the record at upTo. The records up to upTo must have been appended, and a batch is valid only during
// the call. Read returns persist.ErrGap if the log does not have the next record.
//
// Read may be called concurrently with the other methods, but not with itself. O(size of the records) if it continues
// the previous call, and otherwise O(size of their segments).
func (l *Log) Read(history string, after, upTo int64, apply func([]persist.Record) (more bool)) error {
	l.mu.Lock()
	names := l.names()
	l.mu.Unlock()
	chain, err := chainOf(names, history, after)
	if err != nil {
		return err
	}

	for _, segment := range chain {
		segment.limit = min(segment.limit, upTo)
		more, err := l.readSegment(segment, after, apply)
		if errors.Is(err, fs.ErrNotExist) {
			break // it was trimmed meanwhile
		}
		if err != nil || !more {
			return err
		}

		after = max(after, l.cursor.coder.last)
		if after >= upTo {
			return nil
		}
		if after < segment.limit {
			break
		}
	}
	return fmt.Errorf("%w: the log has no record after position %d", persist.ErrGap, after)
}

// readSegment passes the valid records of segment that follow position after to apply, and moves l.cursor behind them.
// It returns false if apply has.
func (l *Log) readSegment(segment link, after int64, apply func([]persist.Record) bool) (more bool, err error) {
	r, err := openReader(directory{l.fs}, segment.fileName)
	if err != nil {
		return false, err
	}
	defer func() { _ = r.close() }() // nothing was written
	r.skip = after
	r.limit = segment.limit

	c := &l.cursor
	if c.name == segment.fileName && c.coder.last <= after && c.offset <= r.size {
		r.offset = c.offset
		r.coder = c.coder
	}
	for {
		hasNext, err := r.read(&c.block)
		if err != nil {
			return false, err
		}
		c.name = segment.fileName
		c.offset = r.offset
		c.coder = r.coder

		more = len(c.block.records) == 0 || apply(c.block.records)
		if cap(c.block.bytes) > 2*blockSize {
			bufpool.Discard(c.block.bytes)
			c.block = block{} // an idle log must not hold on to its largest record
		}
		if !more || !hasNext {
			return more, nil
		}
	}
}

// Retain keeps Trim from deleting the records of history after position after, and all later ones. It replaces the
// previous call, and deletes the segments that only that call has retained. An empty history retains nothing. Retain
// may be called concurrently with the other methods, except Close.
func (l *Log) Retain(history string, after int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.retained = position{history, after}
	_ = l.removeReleased() // on failure, Trim retries
}

// RetainedSize returns the size in bytes of the segments that Trim has not deleted because of Retain. It may be called
// concurrently with the other methods.
func (l *Log) RetainedSize() (size int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	retained := false
	for i, s := range l.segments {
		if !s.released {
			break
		}
		// Segments are deleted in order, so those of a later history wait too.
		retained = retained || l.isRetained(i)
		if retained {
			size += s.size
		}
	}
	return size
}

// isRetained reports whether the i'th segment may have records that Retain has asked for. The caller must hold l.mu.
func (l *Log) isRetained(i int) bool {
	supersedes := func(s segment) bool { return s.history == l.retained.history && s.position <= l.retained.at }
	return l.segments[i].history == l.retained.history && !slices.ContainsFunc(l.segments[i+1:], supersedes)
}

// names returns the names of the segments. The caller must hold l.mu, unless the log has not begun.
func (l *Log) names() []fileName {
	names := make([]fileName, len(l.segments))
	for i, s := range l.segments {
		names[i] = s.fileName
	}
	return names
}
