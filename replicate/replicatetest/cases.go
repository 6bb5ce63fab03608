package replicatetest

import (
	"context"
	"errors"
	"fmt"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
)

type followerCase struct {
	name  string
	check func(*trial) error
}

func cases() []followerCase {
	return []followerCase{
		{"a new follower has the zero State", nothing},
		{"records before a snapshot are refused", tooEarly},
		{"a snapshot sets the follower's data", snapshotted},
		{"a snapshot may have no keys", noKeys},
		{"records are applied one at a time", func(s *trial) error { return followed(s, 1) }},
		{"records are applied in small batches", func(s *trial) error { return followed(s, 7) }},
		{"records are applied in one batch", func(s *trial) error { return followed(s, 1000) }},
		{"a new stream resumes at the last position", resumed},
		{"a snapshot replaces all data", replaced},
		{"a snapshot of an earlier position replaces all data", replacedByEarlier},
		{"the data is unchanged before Commit", uncommitted},
		{"an aborted snapshot has no effect", aborted},
		{"an abandoned snapshot has no effect", abandoned},
		{"a record after a gap is refused", gap},
		{"a duplicate record is refused", repeated},
		{"a gap within a batch is refused", gapWithin},
		{"resuming at a different position is refused", elsewhere},
		{"the history ID can change", renamed},
		{"calls fail with a canceled context", cancelled},
		{"Commit fails after cancellation", cancelledWhile},
	}
}

func nothing(s *trial) error {
	at, err := s.State(s.ctx)
	if err == nil && at != (replicate.State{}) {
		err = fmt.Errorf("State of a follower without a snapshot returned %+v, want the zero State", at)
	}
	return err
}

// wantError returns an error unless err, the result of the named method, matches one of the wanted errors.
func wantError(method string, err error, wanted ...error) error {
	for _, w := range wanted {
		if errors.Is(err, w) {
			return nil
		}
	}
	return fmt.Errorf("%s returned %w, want %w", method, orNil(err), wanted[0])
}

func orNil(err error) error {
	if err == nil {
		return errors.New("nil")
	}
	return err
}

func tooEarly(s *trial) error {
	if err := nothing(s); err != nil {
		return err
	}
	first := s.empty.records[:1]
	return errors.Join(wantError("Append", s.appendOnce(first), replicate.ErrGap), nothing(s))
}

func snapshotted(s *trial) error {
	if err := s.snapshot(s.one); err != nil {
		return err
	}
	return s.checkState(s.one.at(s.one.about.Position), s.one)
}

func noKeys(s *trial) error {
	if err := s.snapshot(s.empty); err != nil {
		return err
	}
	if err := s.checkState(s.empty.at(0), s.empty); err != nil {
		return err
	}
	if err := s.resume(s.empty.at(0)); err != nil {
		return err
	}
	if err := s.append(s.empty, 0, s.empty.last(), 3); err != nil {
		return err
	}
	return s.checkState(s.empty.at(s.empty.last()), s.empty)
}

// upTo sends the follower the snapshot of the recorded workload l, and then l's records up to position.
func (s *trial) upTo(l *history, position int64) error {
	if err := s.snapshot(l); err != nil {
		return err
	}
	return s.append(l, l.about.Position, position, 10)
}

func followed(s *trial, batch int64) error {
	if err := s.snapshot(s.one); err != nil {
		return err
	}
	at := s.one.about.Position
	if err := s.append(s.one, at, s.one.last(), batch); err != nil {
		return err
	}
	return s.checkState(s.one.at(s.one.last()), s.one)
}

func resumed(s *trial) error {
	if err := s.snapshot(s.one); err != nil {
		return err
	}
	for at := s.one.about.Position; ; at += 10 {
		if err := s.checkState(s.one.at(at), s.one); err != nil {
			return err
		}
		if at+10 > s.one.last() {
			return nil
		}
		if err := s.resume(s.one.at(at)); err != nil {
			return err
		}
		if err := s.append(s.one, at, at+10, 4); err != nil {
			return err
		}
	}
}

func replaced(s *trial) error {
	if err := s.upTo(s.one, s.one.last()); err != nil {
		return err
	}
	if err := s.upTo(s.other, s.other.about.Position); err != nil {
		return err
	}
	if err := s.append(s.other, s.other.about.Position, s.other.last(), 10); err != nil {
		return err
	}
	return s.checkState(s.other.at(s.other.last()), s.other)
}

func replacedByEarlier(s *trial) error {
	if err := s.upTo(s.one, s.one.last()); err != nil {
		return err
	}
	if err := s.upTo(s.empty, 20); err != nil {
		return err
	}
	return s.checkState(s.empty.at(20), s.empty)
}

// midway returns the position halfway through the records of l.
func (l *history) midway() int64 { return l.about.Position + int64(len(l.records))/2 }

// beginOtherSnapshot advances the follower halfway through one recorded workload, and then writes the snapshot of
// another workload without committing it.
func (s *trial) beginOtherSnapshot() (persist.SnapshotWriter, error) {
	if err := s.upTo(s.one, s.one.midway()); err != nil {
		return nil, err
	}
	return s.begin(s.other)
}

// checkUnchanged returns an error unless the follower is still halfway through the first recorded workload and can
// resume from there.
func (s *trial) checkUnchanged() error {
	mid := s.one.midway()
	if err := s.checkState(s.one.at(mid), s.one); err != nil {
		return err
	}
	if err := s.resume(s.one.at(mid)); err != nil {
		return err
	}
	if err := s.append(s.one, mid, s.one.last(), 10); err != nil {
		return err
	}
	return s.checkState(s.one.at(s.one.last()), s.one)
}

func uncommitted(s *trial) error {
	w, err := s.beginOtherSnapshot()
	if err != nil {
		return err
	}
	digest, err := s.Digest(s.ctx)
	if err == nil && digest != s.one.digests[s.one.midway()] {
		err = errors.New("follower's data changed before the snapshot was committed")
	}
	if err = errors.Join(err, w.Commit()); err != nil {
		return err
	}
	return s.checkState(s.other.at(s.other.about.Position), s.other)
}

func aborted(s *trial) error {
	w, err := s.beginOtherSnapshot()
	if err != nil {
		return err
	}
	if err := w.Abort(); err != nil {
		return fmt.Errorf("Abort: %w", err)
	}
	return s.checkUnchanged()
}

func abandoned(s *trial) error {
	if _, err := s.beginOtherSnapshot(); err != nil {
		return err
	}
	return s.checkUnchanged()
}

// checkRejected advances the follower halfway through a recorded workload. It then checks that the follower rejects
// the given out-of-sequence records with ErrGap and stays unchanged.
func (s *trial) checkRejected(records []persist.Record) error {
	if err := s.upTo(s.one, s.one.midway()); err != nil {
		return err
	}
	if err := wantError("Append", s.appendOnce(records), replicate.ErrGap); err != nil {
		return err
	}
	return s.checkUnchanged()
}

func gap(s *trial) error {
	mid := s.one.midway()
	return s.checkRejected(s.one.between(mid+1, mid+3))
}

func repeated(s *trial) error {
	mid := s.one.midway()
	return s.checkRejected(s.one.between(mid-1, mid+2))
}

func gapWithin(s *trial) error {
	mid := s.one.midway()
	if err := s.upTo(s.one, mid); err != nil {
		return err
	}
	records := append(append([]persist.Record(nil), s.one.between(mid, mid+2)...), s.one.between(mid+3, mid+5)...)
	if err := wantError("Append", s.appendOnce(records), replicate.ErrGap); err != nil {
		return err
	}
	at, err := s.State(s.ctx)
	if err != nil {
		return err
	}
	if at.Position < mid || at.Position > mid+2 {
		return fmt.Errorf("State returned %+v after an Append with a gap after record %d; want a position before the gap", at, mid+2)
	}
	if err := s.checkState(s.one.at(at.Position), s.one); err != nil {
		return err
	}
	if err := s.resume(at); err != nil {
		return err
	}
	return s.append(s.one, at.Position, s.one.last(), 10)
}

func elsewhere(s *trial) error {
	if err := s.upTo(s.one, s.one.midway()); err != nil {
		return err
	}
	for _, by := range []int64{-1, 1} {
		if _, err := s.State(s.ctx); err != nil {
			return err
		}
		if err := wantError("Continue", s.Continue(s.ctx, s.one.at(s.one.midway()+by)), replicate.ErrGap); err != nil {
			return err
		}
	}
	return s.checkUnchanged()
}

func renamed(s *trial) error {
	mid := s.one.midway()
	if err := s.upTo(s.one, mid); err != nil {
		return err
	}
	to := replicate.State{History: replicate.NewHistory(), Position: mid}
	if err := s.Continue(s.ctx, to); err != nil { // in the middle of a stream
		return fmt.Errorf("Continue: %w", err)
	}
	if err := s.checkState(to, s.one); err != nil {
		return err
	}
	to.History = replicate.NewHistory()
	if err := s.resume(to); err != nil { // at the start of a stream
		return err
	}
	if err := s.append(s.one, mid, mid+5, 2); err != nil {
		return err
	}
	to.Position = mid + 5
	return s.checkState(to, s.one)
}

func cancelled(s *trial) error {
	if err := s.upTo(s.one, s.one.midway()); err != nil {
		return err
	}
	done, cancel := context.WithCancel(s.ctx)
	cancel()
	w, err := s.Create(done, s.other.about)
	if err == nil {
		return errors.Join(errors.New("Create with a canceled context returned nil, want an error"), w.Abort())
	}
	mid := s.one.midway()
	if err := s.Append(done, s.one.between(mid, mid+1)); err == nil {
		return errors.New("Append with a canceled context returned nil, want an error")
	}
	return s.checkUnchanged()
}

func cancelledWhile(s *trial) error {
	if err := s.upTo(s.one, s.one.midway()); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	all := s.ctx
	s.ctx = ctx
	w, err := s.begin(s.other)
	s.ctx = all
	if err != nil {
		return err
	}
	cancel()
	if w.Commit() == nil {
		return errors.New("Commit after the context was canceled returned nil, want an error")
	}
	return s.checkUnchanged()
}
