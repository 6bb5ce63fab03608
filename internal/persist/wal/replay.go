package wal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
)

// Replay implements persist.Log. It reads ahead while apply runs, and opens only the segments that hold records
// after the given position. It takes time proportional to their size, and needs 1 MiB of memory or four times the
// size of the largest record, whichever is more.
func (l *Log) Replay(ctx context.Context, history string, after int64, apply func(persist.Record) error) (persist.Recovery, error) {
	found := persist.Recovery{Position: after}
	if l.used {
		return found, errUsed
	}
	if err := l.list(); err != nil {
		return found, err
	}

	chain, err := l.replayChain(history, after)
	if errors.Is(err, persist.ErrGap) && l.opts.Repair {
		found.Repaired, err = l.dropAll(after)
	}
	if err != nil {
		return found, err
	}
	if len(chain) == 0 {
		l.known = position{history, after}
		return found, nil
	}

	found.History = chain[0].history
	take := func(r persist.Record) error {
		if err := apply(r); err != nil {
			return err
		}
		found.Position = r.Position
		found.Records++
		return nil
	}
	end, err := readChain(ctx, directory{l.fs}, chain, after, take)
	if err == nil {
		err = l.fixEnd(chain, end, &found)
	}

	// The tail buffer continues the last intact record, so it is read after the segments. After corruption, its
	// records would follow ones that were dropped.
	var kept []tailEntry
	if err == nil && end.corruption == nil {
		kept, err = replayTailBuffer(directory{l.fs}, chain[len(chain)-1].fileName, end, found.Position, take)
	}
	if err != nil {
		return found, err
	}

	if len(kept) > 0 {
		found.Lost = 0 // the tail buffer restored the torn records
	}
	l.recordReplay(chain, end, found, kept)
	return found, nil
}

// replayChain returns the segments that Replay must read to get the records that have the given history ID and
// follow the given position.
func (l *Log) replayChain(history string, after int64) ([]link, error) {
	if len(l.segments) == 0 {
		return nil, nil
	}
	last := l.segments[len(l.segments)-1]
	if history != "" && last.history != history {
		return nil, fmt.Errorf("%w: the log's history ID is %s, but the snapshot's is %s, so the log does not continue the snapshot",
			persist.ErrHistory, last.history, history)
	}
	return chainOf(l.names(), last.history, after)
}

// fixEnd prepares the end of the log for appending. It truncates an incomplete last write and, if Options.Repair is
// set, drops corrupt data. It records what it removed in *found. Without Repair, it returns the corruption as an
// error.
func (l *Log) fixEnd(chain []link, end readResult, found *persist.Recovery) (err error) {
	switch {
	case end.corruption != nil && !l.opts.Repair:
		return end.corruption
	case end.corruption != nil:
		found.Repaired, err = l.drop(chain, end)
		return err
	case end.torn > 0:
		found.Torn = end.torn
		found.Lost = end.last + 1
		// The torn tail may remain in another user's file or on a full disk, because the next segment supersedes it.
		if err := l.truncate(chain[end.at].fileName, end.offset); !errors.Is(err, fs.ErrPermission) && !vfs.IsFull(err) {
			return err
		}
	}
	return nil
}

// truncate durably truncates segment n at offset.
func (l *Log) truncate(n fileName, offset int64) error {
	f, err := l.fs.Open(n.String())
	if err != nil {
		return err
	}
	if err = f.Truncate(offset); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("append-only log: cannot truncate the torn tail of %s: %w", n, err)
	}
	return l.listAgain()
}

// listAgain reloads the list of segments from the directory.
func (l *Log) listAgain() error {
	l.listed = false
	return l.list()
}

// recordReplay saves the outcome of Replay for the next Begin: the position reached, and which replayed records may
// never have been synced. Begin makes those records durable by writing them again in the new segment.
//
// The parameter end says where reading stopped in the segments of chain. The slice kept holds the later records
// that were recovered from the tail buffer, the memory-mapped file of recent records.
func (l *Log) recordReplay(chain []link, end readResult, found persist.Recovery, kept []tailEntry) {
	l.known = position{found.History, found.Position}
	l.tail = nil
	if last := end.last + int64(len(kept)); end.durable < last {
		l.tail = &tail{
			log:      l,
			name:     chain[end.at].fileName,
			position: position{found.History, last},
			durable:  end.durable,
			kept:     kept,
		}
	}
}

// tail describes the replayed records after the last one known to be durable. They may exist only in the page cache
// and never reach the disk, because the process that wrote them may have had an I/O error.
type tail struct {
	log      *Log
	name     fileName
	position position // position of the last record
	durable  int64
	kept     []tailEntry // the final records, recovered from the tail buffer
}

// copy writes the replayed records that may never have reached the disk, which t describes, to the new segment w.
func (t *tail) copy(w *writer) error {
	var chain []link
	if last := t.position.at - int64(len(t.kept)); last > t.durable {
		chain = []link{{t.name, last}}
	}
	_, err := readChain(context.Background(), directory{t.log.fs}, chain, t.durable, w.add)
	for i := 0; err == nil && i < len(t.kept); i++ {
		err = w.add(t.kept[i].Record)
	}
	if err == nil {
		err = w.flush()
	}

	// readChain returns no error if the segment ends early, and the new segment must not supersede it with fewer
	// records than were replayed.
	if err == nil && w.last != t.position.at {
		err = &persist.CorruptionError{
			File:   t.name.String(),
			Reason: fmt.Sprintf("segment changed after replay: it ended at record %d and now ends at %d", t.position.at, w.last),
		}
	}
	return err
}
