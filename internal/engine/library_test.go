package engine

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

// putLibraries stores a library for each name, with a source derived from the name.
func putLibraries(t testing.TB, e *Engine, names ...string) {
	change(t, e, func(tx *Tx) error {
		for _, n := range names {
			if err := tx.PutLibrary(&Library{n, []byte("source of " + n)}); err != nil {
				return err
			}
		}
		return nil
	})
}

func libraries(e *Engine) (names []string) {
	for _, l := range e.Libraries() {
		names = append(names, l.Name+": "+string(l.Source))
	}
	return names
}

// TestLibrariesCopiedWithKeys checks that snapshots, forks and SwapData carry libraries, and that FlushDB keeps
// them.
func TestLibrariesCopiedWithKeys(t *testing.T) {
	e := newEngine(t, Options{})
	putLibraries(t, e, "b", "c", "a")
	put(t, e, "key")
	all := []string{"a: source of a", "b: source of b", "c: source of c"}
	change(t, e, func(tx *Tx) error { _, err := tx.FlushDB(0); return err })
	require.Equal(t, all, libraries(e))
	require.Equal(t, all, libraries(e.Fork(e.Clock())))
	require.NotEqual(t, digest(t, newEngine(t, Options{})), digest(t, e))

	parts := exported(t, e)
	n := loaded(t, Options{Stripes: 4}, parts)
	require.Equal(t, all, libraries(n))
	require.Equal(t, digest(t, e), digest(t, n))
	require.ErrorIs(t, n.Recover().Load(parts[0][0]), ErrMalformed, "loading the same libraries twice must fail")

	other := newEngine(t, Options{})
	putLibraries(t, other, "other")
	require.NoError(t, other.SwapData(context.Background(), loadTemp(t, other, parts, 5), nil))
	require.Equal(t, all, libraries(other))
}

// TestMergeLibraries checks that Merge replaces or keeps an existing library, as requested.
func TestMergeLibraries(t *testing.T) {
	for keep, want := range map[bool]string{false: "a: source of a", true: "a: old"} {
		e := newEngine(t, Options{})
		change(t, e, func(tx *Tx) error { return tx.PutLibrary(&Library{"a", []byte("old")}) })
		from := e.NewTemp()
		putLibraries(t, from, "a", "b")
		_, err := e.Merge(t.Context(), from, MergeOptions{KeepExisting: keep})
		require.NoError(t, err)
		require.Equal(t, []string{want, "b: source of b"}, libraries(e))
	}
}

// TestLibrariesAreImmutable checks that a library list never changes in place, so that callers can detect changes
// by comparing pointers.
func TestLibrariesAreImmutable(t *testing.T) {
	e := newEngine(t, Options{})
	require.True(t, e.Libraries().Same(nil))
	putLibraries(t, e, "a", "b")
	was := e.Libraries()
	require.True(t, was.Same(e.Libraries()))
	tx := e.Begin(Plan{AllKeys: true, Undo: true})
	require.NoError(t, tx.PutLibrary(&Library{"b", nil}))
	require.False(t, was.Same(tx.Libraries()))
	require.Same(t, was.Find("a"), tx.Libraries().Find("a"))
	tx.Rollback()
	require.True(t, was.Same(e.Libraries()))
	change(t, e, func(tx *Tx) error {
		found, err := tx.DropLibrary("a")
		require.True(t, found)
		return err
	})
	require.Equal(t, "source of a", string(was.Find("a").Source))
	require.Nil(t, e.Libraries().Find("a"))
}

func TestLibrariesChangeAtCommit(t *testing.T) {
	e, l := newEngine(t, Options{}), &Library{Name: "lib", Source: []byte("source")}
	change(t, e, func(tx *Tx) error { return tx.PutLibrary(l) })
	tx := e.Begin(Plan{AllKeys: true, Undo: true})
	err := tx.DropLibraries()
	own, others := tx.Libraries(), e.Libraries()
	tx.Commit()
	require.NoError(t, err)
	require.Empty(t, own)
	require.Equal(t, Libraries{l}, others)
	require.Empty(t, e.Libraries())
}
