package aof_test

import (
	"errors"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/aoftest"
	"github.com/residedb/reside/persist/aof"
)

// TestManifestRereadError checks that Open returns the I/O error if rereading the manifest, which it does when a
// file is missing, fails.
func TestManifestRereadError(t *testing.T) {
	broken, looked := errors.New("the disk is broken"), false
	d := inMemory(t, map[string]string{"m.manifest": "file y seq 1 type i\n"})
	faults := vfstest.NewFaults(d)
	faults.Inject(func(c vfstest.Call) error {
		if looked {
			return broken
		}
		looked = c.Name == "y"
		return nil
	})
	_, err := aof.OpenIn(faults, "", aof.Options{})
	require.ErrorIs(t, err, broken)
}

// rewriting is a file system that simulates an AOF rewrite right after the manifest is opened.
type rewriting struct {
	vfs.FS
	t     *testing.T
	times int
}

func (r *rewriting) Open(name string) (vfs.File, error) {
	f, err := r.FS.Open(name)
	if err == nil && filepath.Ext(name) == ".manifest" && r.times > 0 {
		r.times--
		next := "base." + strconv.Itoa(r.times)
		put(r.t, r.FS, next, aoftest.Command("SET", "rewritten", strconv.Itoa(r.times)))
		old, err := r.List()
		require.NoError(r.t, err)
		put(r.t, r.FS, "m.new", "file "+next+" seq 1 type b\n")
		require.NoError(r.t, r.Rename("m.new", "m.manifest"))
		for _, n := range old {
			if n != "m.manifest" && n != next {
				require.NoError(r.t, r.Remove(n))
			}
		}
	}
	return f, err
}

func put(t testing.TB, to vfs.FS, name, text string) {
	f, err := to.Create(name)
	require.NoError(t, err)
	_, err = f.Write([]byte(text))
	require.NoError(t, errors.Join(err, f.Close()))
}

// TestOpenRetriesAfterRewrite checks that Open restarts with each new manifest, and that opened files stay readable
// after removal.
func TestOpenRetriesAfterRewrite(t *testing.T) {
	from := &rewriting{inMemory(t, map[string]string{"base": aoftest.Command("SET", "a", "1"), "m.manifest": "file base seq 1 type b\n"}), t, 5}
	r, err := aof.OpenIn(from, "", aof.Options{})
	require.NoError(t, err)
	require.Zero(t, from.times)
	require.NoError(t, from.Remove("base.0"))
	all, err := r.Next()
	require.NoError(t, err)
	require.Equal(t, "0", string(all[0].Args[2]))
	require.NoError(t, r.Close())
}

func TestOpenIgnoresOnlyUnfinishedManifests(t *testing.T) {
	for _, name := range []string{"appendonly.aof", "templates.aof", "temp-data.aof"} {
		manifest := "file " + name + ".1.incr.aof seq 1 type i\n"
		d := inMemory(t, map[string]string{
			name + ".manifest":           manifest,
			name + ".1.incr.aof":         "*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n",
			"temp-" + name + ".manifest": manifest[:10],
			"temp-" + name + ".incr":     "",
		})
		r, err := aof.OpenIn(d, "", aof.Options{})
		require.NoError(t, err, name)
		commands, err := r.Next()
		require.NoError(t, err)
		require.Len(t, commands, 1)
		require.NoError(t, r.Close())
	}
}
