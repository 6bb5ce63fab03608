package compat

import (
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/dump"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
)

// release is the test data written by a released version.
type release struct {
	dir     string
	content string // expected content of each store, as JSON lines
}

// eachVersion runs tests on the data of every released version.
func eachVersion(t *testing.T, tests map[string]func(k release, t *testing.T)) {
	t.Helper()
	versions, err := filepath.Glob("testdata/*")
	require.NoError(t, err)
	require.NotEmpty(t, versions)
	for _, dir := range versions {
		k := release{dir, unzip(t, filepath.Join(dir, "content.jsonl.gz"))}
		for name, test := range tests {
			t.Run(filepath.Base(dir)+"/"+name, func(t *testing.T) { test(k, t) })
		}
	}
}

// beforeLast returns the content of the store before its last transaction.
func (k release) beforeLast() string {
	if filepath.Base(k.dir) == "f41e63a" { // the transaction created this key
		return regexp.MustCompile(`(?m)^.*"three:zcopy".*\n`).ReplaceAllString(k.content, "")
	}
	return strings.ReplaceAll(k.content, `{"db":4,`, `{"db":3,`) // it swapped these databases
}

func unzip(t *testing.T, name string) string {
	t.Helper()
	r, err := gzip.NewReader(open(t, name))
	require.NoError(t, err)
	b, err := io.ReadAll(r)
	require.NoError(t, err)
	return string(b)
}

func open(t *testing.T, name string) *os.File {
	t.Helper()
	f, err := os.Open(name)
	require.NoError(t, err)
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// requireContent checks that the content of s equals the JSON lines in want.
func (k release) requireContent(t *testing.T, s *store.Store, want string) {
	t.Helper()
	backup := filepath.Join(t.TempDir(), "store.backup")
	f, err := os.Create(backup)
	require.NoError(t, err)
	_, err = s.Backup(t.Context(), f)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	k.requireFileContent(t, backup, want)
	if strings.Contains(want, `"before:idempotent"`) {
		requireProducersAndItems(t, s)
	}
}

// requireProducersAndItems checks what equal JSON lines do not prove: that streams recognize their idempotent IDs, and
// that Bloom filters find their items.
func requireProducersAndItems(t *testing.T, s *store.Store) {
	t.Helper()
	addAgain := script.New[string](`return redis.call('XADD', KEYS[1], 'IDMP', 'producer', 'first', '*', 'f', 'b')`)
	find := script.New[[]int64](`return redis.call('BF.MEXISTS', KEYS[1], 1, 120, 'absent')`)
	for _, prefix := range []string{"before", "behind"} {
		id, err := addAgain.Run(t.Context(), s, []string{prefix + ":idempotent"})
		require.NoError(t, err)
		require.Equal(t, "4102444800000-1", id)

		found, err := find.Run(t.Context(), s, []string{prefix + ":bloom"})
		require.NoError(t, err)
		require.Equal(t, []int64{1, 1, 0}, found)
	}
}

// requireFileContent checks that the content of a dump file equals the JSON lines in want.
func (k release) requireFileContent(t *testing.T, file, want string) {
	t.Helper()
	var lines strings.Builder
	o := &dump.Options{Console: &console.Console{Out: &lines, Err: t.Output()}}
	require.NoError(t, o.Convert(t.Context(), file, "-"))
	have := strings.Split(lines.String(), "\n")
	slices.Sort(have)
	for i, line := range strings.Split("\n"+strings.TrimSpace(want), "\n") {
		require.Greater(t, len(have), i, "%.80s is missing", line)
		require.Equal(t, line, have[i])
	}
	require.Len(t, have, strings.Count(want, "\n")+1)
}

// TestEveryReleaseHasSamples compares the directories in testdata with the releases in the changelog.
func TestEveryReleaseHasSamples(t *testing.T) {
	changelog, err := os.ReadFile("../../../CHANGELOG.md")
	require.NoError(t, err)
	releases := regexp.MustCompile(`(?m)^## (?:v.*-\d{14}-(\w{7})|(v.*))`).FindAllStringSubmatch(string(changelog), -1)
	require.NotEmpty(t, releases)
	for _, m := range releases {
		commitOrTag := m[1] + m[2]
		dirs, err := filepath.Glob("testdata/" + commitOrTag + "*")
		require.NoError(t, err)
		require.NotEmpty(t, dirs, "run .ci/keep %s", commitOrTag)
	}
}

// TestStores loads the directories, backups and RDB files of all released versions.
func TestStores(t *testing.T) {
	eachVersion(t, map[string]func(k release, t *testing.T){
		"Open": func(k release, t *testing.T) {
			dir := copyOf(t, filepath.Join(k.dir, "directory"))
			for range 2 { // the second pass reads files written by the current version
				s, err := store.Open(dir, store.Options{})
				require.NoError(t, err)
				require.Zero(t, s.Recovered().Log.Torn)
				k.requireContent(t, s, k.content)
				require.NoError(t, s.Save(t.Context()))
				require.NoError(t, s.Close())
			}
		},
		"Restore": func(k release, t *testing.T) {
			s := store.New(store.Options{})
			defer func() { _ = s.Close() }()
			require.NoError(t, s.Restore(t.Context(), open(t, filepath.Join(k.dir, "store.backup"))))
			k.requireContent(t, s, k.content)
		},
		"Import": func(k release, t *testing.T) {
			s := store.New(store.Options{})
			defer func() { _ = s.Close() }()
			_, err := s.Import(t.Context(), open(t, filepath.Join(k.dir, "store.rdb")), store.ImportOptions{})
			require.NoError(t, err)
			k.requireContent(t, s, k.content)
		},
		"Verify, OpenPast": release.past,
	})
}

// past opens the store as it was before its last transaction.
func (k release) past(t *testing.T) {
	dir := filepath.Join(k.dir, "directory")
	v, err := store.Verify(t.Context(), dir)
	require.NoError(t, err)
	require.Len(t, v.Snapshots, 1)
	require.Greater(t, v.Position, v.Snapshots[0].About.Position, "the sample must have log records after its snapshot")

	for position, want := range map[int64]string{v.Position: k.content, v.Position - 1: k.beforeLast()} {
		base := open(t, filepath.Join(dir, v.Snapshots[0].Name))
		s, err := store.OpenPast(t.Context(), base, store.Point{Position: position}, store.Options{}, os.DirFS(dir))
		require.NoError(t, err)
		k.requireContent(t, s, want)
		require.NoError(t, s.Close())
	}
}
