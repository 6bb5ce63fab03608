package replicatetest

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
)

// TestStoreConforms runs the conformance suite on a follower store, in memory and on disk.
func TestStoreConforms(t *testing.T) {
	for name, open := range map[string]func(t *testing.T) (*store.Store, error){
		"in memory": func(*testing.T) (*store.Store, error) { return store.New(store.Options{Follower: true}), nil },
		"on disk": func(t *testing.T) (*store.Store, error) {
			return store.Open(t.TempDir(), store.Options{Follower: true})
		},
	} {
		t.Run(name, func(t *testing.T) {
			TestFollower(t, func(t *testing.T) Subject {
				s, err := open(t)
				require.NoError(t, err)
				t.Cleanup(func() { require.NoError(t, s.Close()) })
				return Subject{s.Follower(), s.Digest}
			})
		})
	}
}

// TestMemFollowerConforms runs the conformance suite on a memFollower without faults.
func TestMemFollowerConforms(t *testing.T) {
	TestFollower(t, func(*testing.T) Subject {
		s := new(memFollower)
		return Subject{s, s.digest}
	})
}

// TestSuiteDetectsFaults checks that each injected fault fails the cases that cover it.
func TestSuiteDetectsFaults(t *testing.T) {
	m, err := newFixtures(t.Context())
	require.NoError(t, err)
	for fault, promises := range map[string][]string{
		"keeps borrowed records":      {"records are applied one at a time", "records are applied in one batch"},
		"keeps borrowed chunks":       {"a snapshot sets the follower's data"},
		"accepts any record":          {"a record after a gap is refused", "a duplicate record is refused", "a gap within a batch is refused", "records before a snapshot are refused"},
		"resumes at any position":     {"resuming at a different position is refused"},
		"ignores a new history ID":    {"the history ID can change"},
		"exposes uncommitted chunks":  {"the data is unchanged before Commit", "an abandoned snapshot has no effect"},
		"commits on Abort":            {"an aborted snapshot has no effect"},
		"keeps old records":           {"a snapshot replaces all data", "a snapshot of an earlier position replaces all data"},
		"keeps old chunks":            {"a snapshot replaces all data"},
		"forgets its position":        {"a new stream resumes at the last position"},
		"starts with a nonzero State": {"a new follower has the zero State"},
		"reverses records":            {"records are applied in one batch"},
		"drops records":               {"records are applied in small batches"},
		"needs keys":                  {"a snapshot may have no keys"},
		"ignores contexts":            {"calls fail with a canceled context", "Commit fails after cancellation"},
	} {
		t.Run(fault, func(t *testing.T) {
			for _, promise := range promises {
				i := slices.IndexFunc(cases(), func(c followerCase) bool { return c.name == promise })
				require.GreaterOrEqual(t, i, 0, promise)
				s := &memFollower{fault: fault}
				require.Error(t, cases()[i].check(&trial{t.Context(), Subject{s, s.digest}, m}), promise)
			}
		})
	}
}

// memFollower is a follower that stores chunks and records in memory. Its fault field names a bug to simulate, if
// any.
type memFollower struct {
	fault   string
	mu      sync.Mutex
	history string
	about   persist.Snapshot
	chunks  []persist.Chunk
	records []persist.Record
}

func (s *memFollower) has(fault string) bool { return s.fault == fault }

func (s *memFollower) digest(ctx context.Context) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return DigestOf(ctx, s.about, s.chunks, s.records)
}

func (s *memFollower) position() int64 { return s.about.Position + int64(len(s.records)) }

func (s *memFollower) State(context.Context) (replicate.State, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := replicate.State{History: s.history, Position: s.position()}
	switch {
	case s.has("forgets its position"):
		at.Position = s.about.Position
	case s.has("starts with a nonzero State") && at.History == "":
		at.History = replicate.NewHistory()
	}
	return at, nil
}

func (s *memFollower) Continue(_ context.Context, at replicate.State) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.has("resumes at any position") && (s.history == "" || at.Position != s.position()) {
		return replicate.ErrGap
	}
	if !s.has("ignores a new history ID") {
		s.history = at.History
	}
	return nil
}

func (s *memFollower) Append(ctx context.Context, records []persist.Record) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ctx.Err() != nil && !s.has("ignores contexts") {
		return ctx.Err()
	}
	for _, r := range records {
		if !s.has("accepts any record") && (s.history == "" || r.Position != s.position()+1) {
			return replicate.ErrGap
		}
		if !s.has("keeps borrowed records") {
			r.Effects = bytes.Clone(r.Effects)
		}
		s.records = append(s.records, r)
	}
	for i, n := 0, len(s.records)-1; s.has("reverses records") && i < n-i; i++ {
		a, b := &s.records[i], &s.records[n-i]
		a.Effects, b.Effects = b.Effects, a.Effects
	}
	if n := len(s.records); s.has("drops records") {
		s.records = s.records[:n-1]
	}
	return nil
}

func (s *memFollower) Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	if ctx.Err() != nil && !s.has("ignores contexts") {
		return nil, ctx.Err()
	}
	if s.has("needs keys") && about.Keys == 0 {
		return nil, errors.New("there are no keys")
	}
	return &memSnapshotWriter{ctx: ctx, memFollower: s, about: about}, nil
}

type memSnapshotWriter struct {
	*memFollower
	ctx    context.Context
	about  persist.Snapshot
	chunks []persist.Chunk
}

func (w *memSnapshotWriter) Write(c persist.Chunk) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.has("keeps borrowed chunks") {
		c.Effects = bytes.Clone(c.Effects)
	}
	w.chunks = append(w.chunks, c)
	if w.has("exposes uncommitted chunks") {
		w.memFollower.chunks = w.chunks
	}
	return nil
}

func (w *memSnapshotWriter) Commit() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ctx.Err() != nil && !w.has("ignores contexts") {
		return w.ctx.Err()
	}
	w.history, w.memFollower.about = w.about.History, w.about
	if !w.has("keeps old chunks") || w.memFollower.chunks == nil {
		w.memFollower.chunks = w.chunks
	}
	if !w.has("keeps old records") {
		w.records = nil
	}
	return nil
}

func (w *memSnapshotWriter) Abort() error {
	if w.has("commits on Abort") {
		return w.Commit()
	}
	return nil
}
