package replicatetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// fixtures holds the test data that is sent to followers.
type fixtures struct {
	one, other *history // two unrelated histories
	empty      *history // a history whose snapshot has no keys
}

// A history is a recorded snapshot of a store and the records after it.
type history struct {
	about   persist.Snapshot
	chunks  []persist.Chunk
	records []persist.Record
	digests map[int64]string // digest at each position from the snapshot on
}

// last returns the position of the last record.
func (l *history) last() int64 { return l.about.Position + int64(len(l.records)) }

// between returns the records with positions in (after, upTo].
func (l *history) between(after, upTo int64) []persist.Record {
	return l.records[after-l.about.Position : upTo-l.about.Position]
}

func newFixtures(ctx context.Context) (m *fixtures, err error) {
	m = new(fixtures)
	for seed, l := range []**history{&m.one, &m.other, &m.empty} {
		before := 400
		if l == &m.empty {
			before = 0
		}
		if *l, err = newHistory(ctx, uint64(seed), before, 120); err != nil {
			return nil, fmt.Errorf("replicatetest: generate test data: %w", err)
		}
	}
	return m, nil
}

// newHistory runs a random workload on a new store and records it. It runs stepsBefore operations, captures a
// snapshot, and then captures the records of stepsAfter further operations.
func newHistory(ctx context.Context, seed uint64, stepsBefore, stepsAfter int) (*history, error) {
	s := store.New(store.Options{Seed: 1, Logger: asynclog.PanicsOnly})
	p := program{rand.New(rand.NewPCG(seed, 21)), s}
	t := &recorder{history: history{digests: map[int64]string{}}}
	err := p.run(ctx, stepsBefore)
	if err == nil {
		err = t.record(ctx, s, func() error {
			for range stepsAfter {
				digest, err := s.Digest(ctx)
				t.digests[s.Position()] = digest
				if err = errors.Join(err, p.run(ctx, 1)); err != nil {
					return err
				}
			}
			digest, err := s.Digest(ctx)
			t.digests[s.Position()] = digest
			return err
		})
	}
	return &t.history, errors.Join(err, s.Close())
}

// A program is a random workload for a store.
type program struct {
	*rand.Rand
	store *store.Store
}

func (p program) run(ctx context.Context, steps int) error {
	for range steps {
		if err := p.step(ctx, p.store.Select(p.IntN(2))); err != nil {
			return err
		}
	}
	return nil
}

// step runs one random operation on s, which commits at most one transaction.
func (p program) step(ctx context.Context, s *store.Store) error {
	name := fmt.Sprint("key ", p.IntN(30))
	value := strings.Repeat(fmt.Sprint(p.IntN(1000)), 1+p.IntN(50))
	var err error
	switch p.IntN(8) {
	case 0:
		_, err = types.NewHash[string, string](s, "hash "+name).Set(ctx, value[:1], value)
	case 1:
		_, err = types.NewList[string](s, "list "+name).PushFront(ctx, value, name)
	case 2:
		_, err = types.NewSet[string](s, "set "+name).Add(ctx, value, name)
	case 3:
		_, err = types.NewZSet[string](s, "zset").Incr(ctx, name, p.Float64())
	case 4:
		_, err = s.Delete(ctx, "list "+name, name)
	case 5:
		err = p.several(ctx, s, value)
	default:
		if p.IntN(40) == 0 {
			value = strings.Repeat(value, 1<<12)
		}
		err = types.NewString[string](s, name).Set(ctx, value)
	}
	return err
}

// several changes several keys in one transaction.
func (p program) several(ctx context.Context, s *store.Store, value string) error {
	return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		for i := range 5 {
			if err := types.NewString[string](tx, fmt.Sprint("part ", i)).Set(ctx, value); err != nil {
				return err
			}
		}
		_, err := types.NewList[string](tx, "log").PushBack(ctx, value)
		return err
	})
}

// A recorder is a follower that records the snapshot and the records that it receives.
type recorder struct {
	history
	mu    sync.Mutex
	moved chan struct{} // signaled when data arrives
}

// record captures a snapshot of s, and then the records that s produces while f runs.
func (t *recorder) record(ctx context.Context, s *store.Store, f func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t.moved = make(chan struct{}, 1)
	told := make(chan error, 1)
	go func() { told <- s.Replicate(ctx, t, replicate.Options{}) }()
	err := t.wait(s.Position(), told)
	if err == nil {
		err = f()
	}
	if err == nil {
		err = t.wait(s.Position(), told)
	}
	cancel()
	if ended := <-told; !errors.Is(ended, context.Canceled) {
		err = errors.Join(err, ended)
	}
	return err
}

// wait blocks until the recorder has reached position, or until the replication stream has ended and sent its error
// on streamErr.
func (t *recorder) wait(position int64, streamErr chan error) error {
	for {
		t.mu.Lock()
		there := t.about.History != "" && t.last() >= position
		t.mu.Unlock()
		if there {
			return nil
		}
		select {
		case <-t.moved:
		case err := <-streamErr:
			streamErr <- err
			return err
		}
	}
}

func (t *recorder) signal() {
	select {
	case t.moved <- struct{}{}:
	default:
	}
}

func (t *recorder) State(context.Context) (at replicate.State, err error) { return at, nil }

func (t *recorder) Continue(context.Context, replicate.State) error { return replicate.ErrGap }

func (t *recorder) Create(_ context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	return &recorderWriter{t, about}, nil
}

func (t *recorder) Append(_ context.Context, records []persist.Record) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range records {
		r.Effects = bytes.Clone(r.Effects)
		t.records = append(t.records, r)
	}
	t.signal()
	return nil
}

type recorderWriter struct {
	*recorder
	about persist.Snapshot
}

func (w *recorderWriter) Write(c persist.Chunk) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	c.Effects = bytes.Clone(c.Effects)
	w.chunks = append(w.chunks, c)
	return nil
}

func (w *recorderWriter) Commit() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	slices.SortStableFunc(w.chunks, func(a, b persist.Chunk) int { return a.Part - b.Part })
	w.recorder.about = w.about
	w.signal()
	return nil
}

func (w *recorderWriter) Abort() error { return nil }
