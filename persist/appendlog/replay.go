package appendlog

import (
	"context"
	"errors"
	"fmt"

	"github.com/residedb/reside/persist"
)

// Replay hands on the records behind a position, while it reads those that come next: see
// persist.Log. It reads the segments that have such records alone. O(their bytes); it
// needs 1 MiB of memory, or four times as much as the largest record.
func (l *Log) Replay(ctx context.Context, history string, after int64, apply func(persist.Record) error) (persist.Recovery, error) {
	found := persist.Recovery{Position: after}
	if l.used {
		return found, ErrUsed
	}
	if err := l.list(); err != nil {
		return found, err
	}
	chain, err := l.replayChain(history, after)
	if errors.Is(err, persist.ErrGap) && l.o.Repair {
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
		found.Position, found.Records = r.Position, found.Records+1
		return nil
	}
	end, err := readChain(ctx, directory{l.fs}, chain, after, take)
	if err == nil {
		err = l.fixEnd(chain, end, &found)
	}
	var kept []tailEntry
	if err == nil && end.corruption == nil {
		kept, err = replayTailBuffer(directory{l.fs}, chain[len(chain)-1].fileName, end, found.Position, take)
	}
	if err != nil {
		return found, err
	}
	if len(kept) > 0 {
		found.Lost = 0 // they are what was torn, and more
	}
	l.recordReplay(chain, end, found, kept)
	return found, nil
}

// replayChain is the chain that Replay reads.
func (l *Log) replayChain(history string, after int64) ([]link, error) {
	if len(l.segments) == 0 {
		return nil, nil
	}
	last := l.segments[len(l.segments)-1]
	if history != "" && last.history != history {
		return nil, fmt.Errorf("%w: log has history %s, but the snapshot has %s", persist.ErrHistory, last.history, history)
	}
	names := make([]fileName, len(l.segments))
	for i, s := range l.segments {
		names[i] = s.fileName
	}
	return chainOf(names, last.history, after)
}

// fixEnd makes the end of the log one from which it can go on.
func (l *Log) fixEnd(chain []link, end readResult, found *persist.Recovery) (err error) {
	switch {
	case end.corruption != nil && !l.o.Repair:
		return end.corruption
	case end.corruption != nil:
		found.Repaired, err = l.drop(chain, end)
		return err
	case end.torn > 0:
		found.Torn, found.Lost = end.torn, end.last+1
		return l.truncate(chain[end.at].fileName, end.offset)
	}
	return nil
}

// truncate drops the end of a segment, durably.
func (l *Log) truncate(n fileName, offset int64) error {
	f, err := l.fs.Open(n.String())
	if err != nil {
		return err
	}
	if err = f.Truncate(offset); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("appendlog: cannot truncate the torn tail of %s: %w", n, err)
	}
	return l.listAgain()
}

// listAgain finds out anew which segments there are.
func (l *Log) listAgain() error {
	l.listed = false
	return l.list()
}

// recordReplay notes how far the log is, and which records Begin has to write again.
func (l *Log) recordReplay(chain []link, end readResult, found persist.Recovery, kept []tailEntry) {
	l.known = position{found.History, found.Position}
	l.tail = nil
	if last := end.last + int64(len(kept)); end.durable < last {
		l.tail = &tail{l, chain[end.at].fileName, position{found.History, last}, end.durable, kept}
	}
}

// tail is what Replay found behind the last record that is known to be durable. What the
// system shows of it may not be on the disk, and may never get there: the process that
// wrote it may have met an error.
type tail struct {
	log      *Log
	name     fileName
	position position // of its last record
	durable  int64
	kept     []tailEntry // the last ones of them, which the margin has
}

// copy writes the records to another segment.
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
	if err == nil && w.last != t.position.at {
		err = &persist.CorruptionError{File: t.name.String(), Reason: fmt.Sprintf("segment changed after replay: it ended at record %d and now ends at %d", t.position.at, w.last)}
	}
	return err
}
