package aof_test

import (
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/aoftest"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/aof"
	"github.com/residedb/reside/persist/rdb"
)

// inMemory returns an in-memory file system that contains files.
func inMemory(t testing.TB, files map[string]string) vfs.FS {
	m := vfstest.NewMem()
	for name, text := range files {
		f, err := m.Create(name)
		require.NoError(t, err)
		_, err = f.Write([]byte(text))
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
	return m
}

// readAll parses text as an AOF and returns its commands encoded again.
func readAll(t testing.TB, text string, o aof.Options) (again string, report aof.Report, err error) {
	r, err := aof.OpenIn(inMemory(t, map[string]string{"x": text}), "x", o)
	if err != nil {
		return "", report, err
	}
	for p := r.Preamble(); p != nil && err == nil; _, err = p.Next() {
	}
	if err != nil && err != io.EOF {
		return "", report, errors.Join(err, r.Close())
	}
	for {
		commands, err := r.Next()
		if err != nil {
			require.NoError(t, r.Close())
			if err == io.EOF {
				err = nil
			}
			return again, r.Report(), err
		}
		if len(commands) != 1 {
			again += aoftest.Command("MULTI")
		}
		for _, c := range commands {
			var words []string
			for _, a := range c.Args {
				words = append(words, string(a))
			}
			again += aoftest.Command(words...)
		}
		if len(commands) != 1 {
			again += aoftest.Command("EXEC")
		}
	}
}

// FuzzRead checks that reading arbitrary bytes terminates, that errors are of a known kind, and that accepted
// commands survive a round trip.
func FuzzRead(f *testing.F) {
	f.Add([]byte(aoftest.Small["appendonly.aof.1.incr.aof"]))
	f.Add([]byte("#TS:17\r\n" + aoftest.Command("MULTI") + aoftest.Command("EXEC") + aoftest.Command("multi") + aoftest.Command("SET", "a", "b") + "*1\r\n$4\r\nEX"))
	f.Add([]byte("REDIS0009\xff\x00\x00\x00\x00\x00\x00\x00\x00" + aoftest.Command("SET", "a", "b")))
	for _, d := range aoftest.CorruptInputs {
		f.Add([]byte(aoftest.Command("SET", "a", "1") + d.Text))
	}
	f.Add([]byte("*1\r\n$777777773\r\n"))
	known := []error{persist.ErrCorrupt, persist.ErrVersion, persist.ErrTooLong, rdb.ErrUnsupported}
	f.Fuzz(func(t *testing.T, b []byte) {
		again, report, err := readAll(t, string(b), aof.Options{})
		if err != nil {
			if !slices.ContainsFunc(known, func(k error) bool { return errors.Is(err, k) }) {
				t.Fatal(err)
			}
			return
		}
		require.EqualValues(t, len(b), report.Bytes)
		_, _, err = readAll(t, string(b), aof.Options{Strict: true})
		require.Equal(t, report.Cut != nil, err != nil)
		third, same, err := readAll(t, again, aof.Options{Strict: true})
		require.NoError(t, err)
		require.Equal(t, again, third)
		require.Equal(t, report.Commands, same.Commands)
	})
}

// FuzzManifest checks that an arbitrary manifest is either accepted or reported as corrupt.
func FuzzManifest(f *testing.F) {
	for _, m := range aoftest.Manifests {
		f.Add(m.Text)
	}
	for _, s := range []string{`file "a\n\r\t\b\a\\\"\x7F\x7g\q" seq 1 type b`, `'it\'s' "" ''`, `a"b c"`, `'a'b`, `"\`, `"\x`, "\v a\fb", "file .. seq 1 type i"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r, err := aof.OpenIn(inMemory(t, map[string]string{"m.manifest": text, "x": ""}), "", aof.Options{})
		if err != nil {
			require.ErrorIs(t, err, persist.ErrCorrupt)
			return
		}
		require.NoError(t, r.Close())
	})
}
