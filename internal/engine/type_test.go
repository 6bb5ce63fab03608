package engine_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/internal/wire"
)

// notesDefs returns the command definitions of NOTE.ADD key title [line ...] and NOTE.ALL key.
func notesDefs() []command.Command {
	return []command.Command{
		{Info: command.Info{Name: "note.add", Flags: command.Write | command.DenyOOM}, NewCall: func() command.Call { return &notesCall{adds: true} }},
		{Info: command.Info{Name: "note.all", Flags: command.ReadOnly}, NewCall: func() command.Call { return new(notesCall) }},
	}
}

type notesCall struct {
	adds  bool
	key   engine.Key
	words [][]byte
}

func (c *notesCall) Walk(w *arg.Walker) {
	w.Key(&c.key, arg.KeyFlags(0))
	if w.Describing() || w.Rest() > 0 {
		w.List("word", &c.words)
	}
}

func (c *notesCall) Decode(w *arg.Walker, argv [][]byte, db int) error {
	w.Decode(argv, db)
	c.Walk(w)
	return w.Err()
}

func (c *notesCall) Wait() *command.Wait { return nil }

func (c *notesCall) RunFast(context.Context, *engine.Engine, uint32, *wire.Writer) (m engine.CommitPoint, ok bool) {
	return m, false
}

func (c *notesCall) Run(tx *engine.Tx, out *wire.Writer) error {
	if c.adds {
		if err := tx.AddNote(c.key, c.words[0], c.words[1:]...); err != nil {
			return err
		}
		out.SimpleString("OK")
		return nil
	}
	e, err := tx.LookupAs(c.key, engine.Notes)
	if err != nil || e == nil {
		return err
	}
	for _, n := range e.Notes() {
		out.BulkString(string(n.Title) + ":" + string(bytes.Join(n.Lines, []byte(","))))
	}
	return nil
}

// durableStore is a persistent store that runs commands as a client would.
type durableStore struct {
	t     *testing.T
	eng   *engine.Engine
	keep  *durable.Manager
	table *command.Table
}

func open(t *testing.T, disk vfs.FS) *durableStore {
	e := engine.New(engine.Options{})
	k, err := durable.Open(t.Context(), e, durable.Options{
		Snapshots: snapdir.New(disk, snapdir.Options{}), Log: wal.Open(disk, wal.Options{}), Policy: durable.Always,
	})
	require.NoError(t, err)
	return &durableStore{t, e, k, command.NewTable(append(command.Defs(), notesDefs()...))}
}

func (r *durableStore) close() {
	r.eng.Close()
	require.NoError(r.t, r.keep.Close())
}

func (r *durableStore) run(line string) string {
	words := bytes.Fields([]byte(line))
	row, name := r.table.FindCalled(words)
	call := row.NewCall().(command.Keyed)
	var w arg.Walker
	require.NoError(r.t, call.Decode(&w, words[name:], 0), line)
	out := wire.Writer{Proto: 2}
	m, err := runner.Run(r.t.Context(), r.eng, row.Needs, w.Keys, func(tx *engine.Tx) error { return call.Run(tx, &out) })
	require.NoError(r.t, runner.AwaitCommit(r.t.Context(), r.eng, m, err), line)
	return strings.TrimSuffix(strings.ReplaceAll(string(out.Buf), "\r\n", " "), " ")
}

func (r *durableStore) digest() engine.Digest {
	d, err := r.eng.Digest(r.t.Context())
	require.NoError(r.t, err)
	return d
}

// TestCustomDataType checks that a data type defined in one file works with commands, the log, snapshots, generic
// key commands, rollback and forks.
func TestCustomDataType(t *testing.T) {
	disk := vfstest.NewMem()
	r := open(t, disk)
	r.run("note.add k monday")
	r.run("note.add k tuesday " + strings.Repeat("line ", 300))
	r.run("note.add k wednesday a b c")
	all := r.run("note.all k")
	require.Equal(t, "$7 monday: ", all[:11])
	require.True(t, strings.HasSuffix(all, "wednesday:a,b,c"), all)

	require.Equal(t, "+notes", r.run("type k"))
	require.Equal(t, "$5 notes", r.run("object encoding k"))
	require.Equal(t, ":1", r.run("copy k l"))
	require.Equal(t, "+OK", r.run("rename k m"))
	r.run("note.add m thursday")
	require.Equal(t, all, r.run("note.all l"), "a write to the original must not change the copy")
	require.Equal(t, ":1", r.run("pexpire l 100000"))

	digest, left := r.digest(), errors.New("left")
	fork := r.eng.Fork(nil)
	defer fork.Close()
	err := runner.Update(t.Context(), r.eng, nil, runner.Options{}, func(ctx context.Context, s *runner.Session) error {
		add := func(tx *engine.Tx) error { return tx.AddNote(engine.KeyOf([]byte("m")), []byte("friday")) }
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
	require.Equal(t, all, r.run("note.all l"))
	r.run("note.add l thursday")
	r.run("persist l")
	r.run("del l m")
	require.Equal(t, ":0", r.run("exists l"))
	r.close()
	forked, err := fork.Digest(t.Context())
	require.NoError(t, err)
	require.Equal(t, digest, forked, "later writes to the original must not change the fork")
}
