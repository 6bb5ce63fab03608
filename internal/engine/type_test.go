package engine_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/persist/wal"
)

// These tests must not import package command, which go test would then compile a second time.

// durableStore is an engine with a log and snapshots.
type durableStore struct {
	t    *testing.T
	eng  *engine.Engine
	keep *durable.Manager
}

func open(t *testing.T, disk vfs.FS) *durableStore {
	e := engine.New(engine.Options{})
	k, err := durable.Open(t.Context(), e, durable.Options{
		Snapshots: snapdir.New(disk, snapdir.Options{}), Log: wal.Open(disk, wal.Options{}), Policy: durable.Always,
	})
	require.NoError(t, err)
	return &durableStore{t, e, k}
}

func (r *durableStore) close() {
	r.eng.Close()
	require.NoError(r.t, r.keep.Close())
}

// run runs work as the op of a command on keys, and waits until its changes are durable.
func (r *durableStore) run(work runner.Work, keys ...engine.Key) {
	r.t.Helper()
	m, err := runner.Run(r.t.Context(), r.eng, runner.Writes, keys, work)
	require.NoError(r.t, runner.AwaitCommit(r.t.Context(), r.eng, m, err))
}

// addNote adds a note to k. The first word of text is its title, and each other word is a line.
func (r *durableStore) addNote(k engine.Key, text string) {
	words := bytes.Fields([]byte(text))
	r.run(func(tx *engine.Tx) error { return tx.AddNote(k, words[0], words[1:]...) }, k)
}

// notes returns the notes of k in the form that addNote takes.
func (r *durableStore) notes(k engine.Key) (all []string) {
	r.run(func(tx *engine.Tx) error {
		e, err := tx.LookupAs(k, engine.Notes)
		if err != nil || e == nil {
			return err
		}
		for _, n := range e.Notes() {
			all = append(all, string(bytes.Join(append([][]byte{n.Title}, n.Lines...), []byte(" "))))
		}
		return nil
	}, k)
	return all
}

func (r *durableStore) digest() engine.Digest {
	d, err := r.eng.Digest(r.t.Context())
	require.NoError(r.t, err)
	return d
}

// TestCustomDataType checks that a data type defined in one file works with the log, snapshots, the mutators of the
// generic key commands, rollback and forks.
func TestCustomDataType(t *testing.T) {
	first, copied, renamed := engine.StringKey("first"), engine.StringKey("copied"), engine.StringKey("renamed")
	existed := func(ok bool, err error) error {
		require.True(t, ok, "expected the key to exist")
		return err
	}
	disk := vfstest.NewMem()
	r := open(t, disk)
	all := []string{"monday", "tuesday" + strings.Repeat(" line", 300), "wednesday a b c"}
	for _, note := range all {
		r.addNote(first, note)
	}
	require.Equal(t, all, r.notes(first))

	r.run(func(tx *engine.Tx) error {
		e, err := tx.Lookup(first)
		require.NoError(t, err)
		require.Equal(t, "notes", e.Kind().String())
		require.Equal(t, "notes", e.Encoding())
		return tx.CopyKey(first, e, copied)
	}, first, copied)
	r.run(func(tx *engine.Tx) error { return existed(tx.Rename(first, renamed)) }, first, renamed)
	r.addNote(renamed, "thursday")
	require.Equal(t, all, r.notes(copied), "a write to the original must not change the copy")
	inAnHour := time.Now().Add(time.Hour).UnixMilli()
	r.run(func(tx *engine.Tx) error { return existed(tx.SetDeadline(copied, inAnHour)) }, copied)

	digest, left := r.digest(), errors.New("left")
	fork := r.eng.Fork(nil)
	defer fork.Close()
	err := runner.Update(t.Context(), r.eng, nil, runner.Options{}, func(ctx context.Context, s *runner.Session) error {
		add := func(tx *engine.Tx) error { return tx.AddNote(renamed, []byte("friday")) }
		require.NoError(t, s.Run(ctx, runner.Writes, nil, add))
		return left
	})
	require.ErrorIs(t, err, left)
	require.Equal(t, digest, r.digest(), "the failed transaction must be rolled back")

	r.close()
	r = open(t, disk) // from the log
	require.Equal(t, digest, r.digest())
	require.NoError(t, r.keep.Save(t.Context()))
	r.close()
	r = open(t, disk) // from the snapshot
	require.EqualValues(t, 2, r.keep.Found().Snapshot.Keys)
	require.Equal(t, digest, r.digest())
	require.Equal(t, all, r.notes(copied))

	r.addNote(copied, "thursday")
	r.run(func(tx *engine.Tx) error { return existed(tx.SetDeadline(copied, 0)) }, copied)
	for _, k := range []engine.Key{copied, renamed} {
		r.run(func(tx *engine.Tx) error { return existed(tx.Delete(k)) }, k)
		require.Empty(t, r.notes(k))
	}
	r.close()
	forked, err := fork.Digest(t.Context())
	require.NoError(t, err)
	require.Equal(t, digest, forked, "later writes to the original must not change the fork")
}
