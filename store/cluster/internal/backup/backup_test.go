package backup_test

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/backup"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
)

// source returns a library with one function, whose name is the first letter of the library's.
func source(name string, version int) string {
	return fmt.Sprintf("#!lua name=%s\nredis.register_function('%.1[1]s', function() return %d end)", name, version)
}

// backupWith returns a backup that has one version of the named function libraries.
func backupWith(t *testing.T, version int, names ...string) *bytes.Buffer {
	var b bytes.Buffer
	w, err := snapshot.NewWriter(&b, persist.Snapshot{History: replicate.NewHistory(), Databases: 1, Parts: 1}, snapshot.Options{})
	require.NoError(t, err)
	for _, name := range names {
		code := [][]byte{[]byte(source(name, version))}
		require.NoError(t, w.Write(persist.Chunk{Effects: effect.Append(nil, false, effect.Library, 0, []byte(name), nil, code)}))
	}
	require.NoError(t, w.Close())
	return &b
}

// sourcesIn returns the source code of the function libraries in a backup, sorted by name.
func sourcesIn(t *testing.T, r io.Reader) (sources []string) {
	s := store.New(store.Options{})
	require.NoError(t, s.Restore(t.Context(), r))
	for _, l := range bridge.Engine(s).Libraries() {
		sources = append(sources, string(l.Source))
	}
	require.NoError(t, s.Close())
	return sources
}

// pause is an empty reader that waits until the other goroutines of its synctest bubble are blocked or done.
type pause struct{}

func (pause) Read([]byte) (int, error) {
	synctest.Wait()
	return 0, io.EOF
}

func TestMergeKeepsLibraryOfLowestShard(t *testing.T) {
	for slow := range 3 {
		var merged bytes.Buffer
		synctest.Test(t, func(t *testing.T) {
			shards := []io.Reader{backupWith(t, 0, "a"), backupWith(t, 1, "a", "b"), backupWith(t, 2, "a", "b", "c")}
			data, err := io.ReadAll(shards[slow])
			require.NoError(t, err)
			at := bytes.Index(data, []byte("#!lua"))
			shards[slow] = io.MultiReader(bytes.NewReader(data[:at]), pause{}, bytes.NewReader(data[at:]))
			require.NoError(t, backup.Merge(&merged, shards, nil))
		})
		require.Equal(t, []string{source("a", 0), source("b", 1), source("c", 2)}, sourcesIn(t, &merged))
	}
}

func TestRestoreWithFlushDeletesLibraries(t *testing.T) {
	ctx := t.Context()
	node := testcluster.Start(t, 3, func(o *cluster.Options) { o.Shards, o.Copies = 6, 1 }).Nodes[0]
	dst := node.Store()
	stored := func() []string { // a backup has the libraries of all shards
		var b bytes.Buffer
		require.NoError(t, node.Backup(ctx, &b))
		return sourcesIn(t, &b)
	}
	require.NoError(t, node.Restore(ctx, backupWith(t, 1, "old")))

	_, err := backup.Restore(ctx, dst, io.LimitReader(backupWith(t, 1, "new"), 100), true)
	require.ErrorIs(t, err, persist.ErrCorrupt)
	require.Equal(t, []string{source("old", 1)}, stored())

	_, err = backup.Restore(ctx, dst, backupWith(t, 1, "new", "newer"), true)
	require.ErrorContains(t, err, "Function n already exists")
	require.Equal(t, []string{source("old", 1)}, stored())

	_, err = backup.Restore(ctx, dst, backupWith(t, 1, "new"), true)
	require.NoError(t, err)
	require.Equal(t, []string{source("new", 1)}, stored())
}

func TestMergeLogsOmittedLibraryVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		log := asynclog.New(slog.New(slog.NewTextHandler(&out, nil)), -1)
		shards := []io.Reader{backupWith(t, 1, "a", "b"), backupWith(t, 1, "a"), backupWith(t, 2, "b", "c")}
		require.NoError(t, backup.Merge(io.Discard, shards, log))
		log.Close()
		require.Equal(t, 1, strings.Count(out.String(), "WARN"))
		require.Contains(t, out.String(), "library=b shard=2")
	})
}
