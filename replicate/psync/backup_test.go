package psync_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

func backupsIn(t *testing.T, dir string) []string {
	files, err := filepath.Glob(filepath.Join(dir, "backup*"))
	require.NoError(t, err)
	return files
}

func restored(t *testing.T, path string) *node {
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	n := inMemory(t)
	require.NoError(t, n.store.Restore(t.Context(), bytes.NewReader(b)))
	return n
}

func TestFullSyncBacksUpUnrelatedData(t *testing.T) {
	t.Parallel()
	var log oracle.LogBuffer
	dir := t.TempDir()
	s, err := store.Open(dir, store.Options{Logger: log.Logger()})
	require.NoError(t, err)
	r := serve(t, s, resp.Options{})
	for i := range 100 {
		r.Must("SET", fmt.Sprint("precious", i), fmt.Sprint(i))
	}
	want := oracle.Contents(t, r.Client)
	for i := range 6 {
		p := inMemory(t)
		p.Must("SET small", fmt.Sprint(i))
		r.Follow(p.Addr)
		requireSame(t, p.Node, r.Node)
	}
	files := backupsIn(t, dir)
	require.Len(t, files, 3)
	require.Equal(t, want, oracle.Contents(t, restored(t, files[0]).Client))
	require.Equal(t, "4", restored(t, files[2]).Must("GET small"))
	r.Until("the file is logged", func() bool { return log.Count(filepath.Base(files[0])) == 1 })
}

func TestFullSyncBacksUpOnlyLostWrites(t *testing.T) {
	t.Parallel()
	primaryDir, dir := t.TempDir(), t.TempDir()
	p, r := onDisk(t, primaryDir, "", store.Durability{}), onDisk(t, dir, "", store.Durability{})
	p.Must("CONFIG SET repl-backlog-size 1")
	p.Must("SET precious 0")
	link := behindProxy(t, p.Node, r.Node)
	link.Route("")
	p.Await("connected_slaves", "0")
	p.Must("SET big", strings.Repeat("v", 100_000))
	link.Route(p.Addr)
	requireSame(t, p.Node, r.Node)
	require.Equal(t, "2 full, 0 partial", syncs(p.Node))
	require.Empty(t, backupsIn(t, dir))

	earlier := copyOf(t, primaryDir)
	p.Must("SET precious 1")
	r.CatchUp(p.Node)
	p = onDisk(t, earlier, "", store.Durability{})
	p.Must("REPLCONF GUARD CLEAR")
	link.Route(p.Addr)
	requireSame(t, p.Node, r.Node)
	files := backupsIn(t, dir)
	require.Len(t, files, 1)
	require.Equal(t, "1", restored(t, files[0]).Must("GET precious"))
}

func TestPartialCopyBacksUpWholeData(t *testing.T) {
	t.Parallel()
	dir, p := t.TempDir(), inMemory(t)
	old := onDisk(t, dir, "", store.Durability{})
	old.Must("SET precious 1")
	old.stop(t)
	s, err := store.Open(dir, store.Options{Follower: true})
	require.NoError(t, err)
	ended := make(chan error)
	go func() {
		ended <- psync.Follow(t.Context(), s, psync.Options{Address: p.Addr, Patterns: []string{"flags:*"}})
	}()
	p.Until("the copy follows", func() bool { return psync.StatusOf(s).Phase == psync.Following })
	require.NoError(t, s.Close())
	require.ErrorIs(t, <-ended, store.ErrClosed)
	files := backupsIn(t, dir)
	require.Len(t, files, 1)
	require.Equal(t, "1", restored(t, files[0]).Must("GET precious"))
}

func TestFullSyncIsRefusedWithoutBackup(t *testing.T) {
	for _, wayOn := range []string{"REPLCONF GUARD CLEAR", "CONFIG SET repl-guard no"} {
		t.Run(wayOn, func(t *testing.T) {
			t.Parallel()
			snapshots := new(persist.MemorySnapshots)
			s, err := store.OpenBackend(t.Context(), store.Options{Durability: store.Durability{Snapshots: snapshots}})
			require.NoError(t, err)
			p, r := inMemory(t), serve(t, s, resp.Options{})
			r.Must("SET precious 1")
			r.Follow(p.Addr)
			r.Await("master_link_error", "the store has no data directory")
			require.Equal(t, "1", r.Must("GET precious"))
			r.Must(wayOn)
			requireSame(t, p.Node, r.Node)
			require.Equal(t, "2 full, 0 partial", syncs(p.Node))
		})
	}
}
