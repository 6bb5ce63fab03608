// Package replicatetest tests implementations of [replicate.Follower], in the manner of testing/slogtest:
//
//	func TestMine(t *testing.T) {
//		replicatetest.TestFollower(t, func(t *testing.T) replicatetest.Subject {
//			f := mine.New(t.TempDir())
//			return replicatetest.Subject{Follower: f, Digest: f.Digest}
//		})
//	}
//
// A follower that stores chunks and records without decoding them can compute its digest with [DigestOf].
package replicatetest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
)

// A Subject is a follower under test.
type Subject struct {
	replicate.Follower
	// Digest returns the digest of the follower's data, as Store.Digest computes it. It is never called on a
	// follower that has not received a snapshot.
	Digest func(ctx context.Context) (string, error)
}

// TestFollower tests that a follower meets the requirements of replicate.Follower. Each requirement is a subtest,
// which calls newFollower for an empty follower. The tests need about 10 MB of memory and of the follower's
// storage.
func TestFollower(t *testing.T, newFollower func(t *testing.T) Subject) {
	m, err := newFixtures(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range cases() {
		t.Run(c.name, func(t *testing.T) {
			if err := c.check(&trial{t.Context(), newFollower(t), m}); err != nil {
				t.Error(err)
			}
		})
	}
}

// DigestOf returns the digest, as Store.Digest computes it, of the data that results from loading a snapshot's
// chunks and then applying records. The chunks of each part must be in order. about.History must be an ID from
// [replicate.NewHistory], as it is in the snapshots that a follower receives. O(total size).
func DigestOf(ctx context.Context, about persist.Snapshot, chunks []persist.Chunk, records []persist.Record) (string, error) {
	s := store.New(store.Options{Follower: true, Databases: about.Databases, Logger: asynclog.PanicsOnly})
	f := s.Follower()
	_, err := f.State(ctx)
	if err == nil {
		err = writeSnapshot(ctx, f, about, chunks)
	}
	if err == nil && len(records) > 0 {
		err = f.Append(ctx, records)
	}
	digest := ""
	if err == nil {
		digest, err = s.Digest(ctx)
	}
	return digest, errors.Join(err, s.Close())
}

// writeSnapshot sends a complete snapshot to f and commits it.
func writeSnapshot(ctx context.Context, f replicate.Follower, about persist.Snapshot, chunks []persist.Chunk) error {
	w, err := f.Create(ctx, about)
	if err != nil {
		return fmt.Errorf("Create: %w", err)
	}
	for _, c := range chunks {
		if err := w.Write(c); err != nil {
			return errors.Join(fmt.Errorf("Write: %w", err), w.Abort())
		}
	}
	if err := w.Commit(); err != nil {
		return fmt.Errorf("Commit: %w", err)
	}
	return nil
}

// A trial holds the follower and the test data of one subtest.
type trial struct {
	ctx context.Context
	Subject
	*fixtures
}

// checkState returns an error unless the follower reports the given state, and its data matches the recorded
// workload l at that state's position.
func (s *trial) checkState(want replicate.State, l *history) error {
	got, err := s.State(s.ctx)
	if err != nil {
		return fmt.Errorf("State: %w", err)
	}
	if got != want {
		return fmt.Errorf("State returned %+v, want %+v", got, want)
	}
	digest, err := s.Digest(s.ctx)
	if err != nil {
		return fmt.Errorf("Digest: %w", err)
	}
	if digest != l.digests[want.Position] {
		return fmt.Errorf("follower's data at position %d does not match the primary's digest", want.Position)
	}
	return nil
}

// at returns the state of a follower that has applied the recorded workload l up to position.
func (l *history) at(position int64) replicate.State {
	return replicate.State{History: l.about.History, Position: position}
}

// snapshot sends the snapshot of l to the follower and commits it. It writes several parts concurrently, and
// overwrites each buffer after the call to detect a follower that retains it.
func (s *trial) snapshot(l *history) error {
	w, err := s.begin(l)
	if err != nil {
		return err
	}
	if err := w.Commit(); err != nil {
		return fmt.Errorf("Commit: %w", err)
	}
	return nil
}

// begin starts a stream and sends the snapshot of l to the follower, without committing it.
func (s *trial) begin(l *history) (persist.SnapshotWriter, error) {
	if _, err := s.State(s.ctx); err != nil {
		return nil, fmt.Errorf("State: %w", err)
	}
	w, err := s.Create(s.ctx, l.about)
	if err != nil {
		return nil, fmt.Errorf("Create: %w", err)
	}
	const writers = 3
	errs := make([]error, writers)
	var all sync.WaitGroup
	for i := range writers {
		all.Go(func() {
			for _, c := range l.chunks {
				if c.Part%writers != i {
					continue
				}
				c.Effects = append([]byte(nil), c.Effects...)
				err := w.Write(c)
				scribble(c.Effects)
				if err != nil {
					errs[i] = fmt.Errorf("Write: %w", err)
					return
				}
			}
		})
	}
	all.Wait()
	return w, errors.Join(errs...)
}

// scribble overwrites b with garbage, to detect a follower that retains it.
func scribble(b []byte) {
	for i := range b {
		b[i] = 0xAA
	}
}

// append sends the records of l with positions in (after, upTo] to the follower. The parameter batch is the number
// of records per call. It overwrites each buffer after the call.
func (s *trial) append(l *history, after, upTo int64, batch int64) error {
	for after < upTo {
		n := min(batch, upTo-after)
		if err := s.appendOnce(l.between(after, after+n)); err != nil {
			return fmt.Errorf("Append after position %d: %w", after, err)
		}
		after += n
	}
	return nil
}

func (s *trial) appendOnce(records []persist.Record) error {
	lent := make([]persist.Record, len(records))
	for i, r := range records {
		r.Effects = append([]byte(nil), r.Effects...)
		lent[i] = r
	}
	err := s.Append(s.ctx, lent)
	for i := range lent {
		scribble(lent[i].Effects)
		lent[i] = persist.Record{Position: -1, Clock: -1}
	}
	return err
}

// resume starts a stream that continues from the given follower state, without a snapshot.
func (s *trial) resume(at replicate.State) error {
	if _, err := s.State(s.ctx); err != nil {
		return fmt.Errorf("State: %w", err)
	}
	if err := s.Continue(s.ctx, at); err != nil {
		return fmt.Errorf("Continue: %w", err)
	}
	return nil
}
