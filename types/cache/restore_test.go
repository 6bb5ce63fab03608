package cache

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"io"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// FuzzRestore restores its input as a whole file, and as a block of entries with valid checksums.
func FuzzRestore(f *testing.F) {
	entry := record{3, never, never, never, []byte("\x01k"), []byte("value")}
	f.Add(entry.append(nil))
	f.Add(framed(entry.append(nil)))
	f.Add((&record{-1, never - 1, -never, 0, []byte{0}, nil}).append(nil))
	f.Fuzz(func(t *testing.T, input []byte) {
		for _, file := range [][]byte{input, framed(input)} {
			c := newCache(t, Options[string, string]{MaxEntries: 3, Stale: time.Hour})
			n, err := c.Restore(t.Context(), bytes.NewReader(file), 0)
			require.LessOrEqual(t, n, 3)
			if err != nil {
				require.ErrorIs(t, err, ErrDecode)
				require.Zero(t, c.Stats().Entries)
			}
			_, _, _ = c.Peek(t.Context(), "k")
			require.NoError(t, c.Close())
		}
	})
}

func TestDescriptionOfReleaseUnderGo127Matches(t *testing.T) {
	const saved = "Cache[int, struct { Bodies []jsontext.Value }] with layout 571eba173cd4f16e"
	require.True(t, describesTypes(saved, reflect.TypeFor[int](), reflect.TypeFor[struct{ Bodies []json.RawMessage }]()))
}

func TestDescriptionDependsOnFields(t *testing.T) {
	key := reflect.TypeFor[int]()
	saved := func() string {
		type user struct{ Name string }
		return describeTypes(key, reflect.TypeFor[[]user]())
	}()
	type user struct{ Name, Mail string }
	require.False(t, describesTypes(saved, key, reflect.TypeFor[[]user]()))
}

// framed returns a saved cache of strings with the given block of entries.
func framed(block []byte) []byte {
	var file bytes.Buffer
	w, text := newBlockWriter(&file), reflect.TypeFor[string]()
	for _, payload := range [][]byte{appendField(binary.AppendUvarint(nil, 1), []byte(describeTypes(text, text))), block, nil} {
		_ = w.write(payload)
	}
	return file.Bytes()
}

func TestRestoreRacesWithDeletesAndSaves(t *testing.T) {
	const n = 2000
	old, c := newCache(t, Options[int, string]{TTL: time.Hour}), newCache(t, Options[int, string]{MaxEntries: n})
	for i := range n {
		require.NoError(t, old.Set(t.Context(), i, "old", 0))
	}
	var file bytes.Buffer
	_, err := old.Save(t.Context(), &file)
	require.NoError(t, err)
	var others sync.WaitGroup
	others.Go(func() { _, _ = c.Save(t.Context(), io.Discard) })
	others.Go(func() {
		for i := range n / 2 {
			deleteLocal(c, 2*i)
		}
	})
	_, err = c.Restore(t.Context(), &file, 0)
	others.Wait()
	require.NoError(t, err)
	for i := range n {
		_, ok, _ := c.Peek(t.Context(), i)
		require.Equal(t, i%2 == 1, ok, "key %d", i)
	}
}
