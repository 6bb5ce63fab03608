package snapshot

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"math"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
)

func TestSnapshotRoundTrip(t *testing.T) {
	about, chunks := sample()
	for name, o := range map[string]Options{"compressed": {}, "uncompressed": {Uncompressed: true}} {
		t.Run(name, func(t *testing.T) {
			b := written(t, about, chunks, o)
			for _, from := range []io.Reader{bytes.NewReader(b), iotest.OneByteReader(bytes.NewReader(b)), iotest.DataErrReader(bytes.NewReader(b))} {
				gotAbout, got, err := readAll(from, Options{})
				require.NoError(t, err)
				require.Equal(t, about, gotAbout)
				require.Equal(t, chunks, got)
			}
		})
	}
	require.Less(t, len(written(t, about, chunks, Options{})), len(written(t, about, chunks, Options{Uncompressed: true})),
		"compression must make the snapshot smaller")
}

func TestASnapshotCanBeEmpty(t *testing.T) {
	about, chunks, err := readAll(bytes.NewReader(written(t, persist.Snapshot{}, nil, Options{})), Options{})
	require.NoError(t, err)
	require.Equal(t, persist.Snapshot{}, about)
	require.Empty(t, chunks)
}

func TestNextKeepsReturningEOF(t *testing.T) {
	r, err := NewReader(bytes.NewReader(written(t, persist.Snapshot{}, nil, Options{})), Options{})
	require.NoError(t, err)
	for range 3 {
		_, err = r.Next()
		require.Equal(t, io.EOF, err)
	}
}

func TestNextAfterCloseFails(t *testing.T) {
	about, chunks := sample()
	r, err := NewReader(bytes.NewReader(written(t, about, chunks, Options{})), Options{})
	require.NoError(t, err)
	_, err = r.Next()
	require.NoError(t, err)
	require.NoError(t, r.Close())
	_, err = r.Next()
	require.ErrorIs(t, err, fs.ErrClosed)
}

// numbered returns a random chunk whose first two bytes are part and i. Some chunks are compressible, and some
// exceed the write buffer.
func numbered(r *rand.Rand, part, i int) persist.Chunk {
	size := r.IntN(4 << 10)
	if r.IntN(50) == 0 {
		size = 256<<10 + r.IntN(512<<10)
	}
	b := make([]byte, 2+size)
	b[0], b[1] = byte(part), byte(i)
	if r.IntN(2) == 0 {
		for j := range b[2:] {
			b[2+j] = byte(r.Uint32())
		}
	}
	return persist.Chunk{Part: part, Keys: i, Effects: b}
}

// TestConcurrentWritesKeepPartOrder writes all parts concurrently, from buffers that are overwritten after each
// call.
func TestConcurrentWritesKeepPartOrder(t *testing.T) {
	const parts, each = 8, 100
	seed := testenv.Seed(t)
	want := make([][]persist.Chunk, parts)
	about := persist.Snapshot{Parts: parts}
	for part := range want {
		r := rand.New(rand.NewPCG(seed, uint64(part)))
		for i := range each {
			want[part] = append(want[part], numbered(r, part, i))
			about.Keys += int64(i)
		}
	}
	var b bytes.Buffer
	w, err := NewWriter(&b, about, Options{})
	require.NoError(t, err)
	var all sync.WaitGroup
	for part := range want {
		all.Go(func() {
			var borrowed []byte
			for _, c := range want[part] {
				borrowed = append(borrowed[:0], c.Effects...)
				c.Effects = borrowed
				if err := w.Write(c); err != nil {
					t.Error(err)
				}
				clear(borrowed)
			}
		})
	}
	all.Wait()
	require.NoError(t, w.Close())
	_, chunks, err := readAll(&b, Options{})
	require.NoError(t, err)
	got := make([][]persist.Chunk, parts)
	for _, c := range chunks {
		got[c.Part] = append(got[c.Part], c)
	}
	require.Equal(t, want, got)
}

func TestWriterRejectsInvalidInput(t *testing.T) {
	for name, about := range map[string]persist.Snapshot{
		"position":  {Position: -1},
		"keys":      {Keys: -1},
		"databases": {Databases: -1},
		"parts":     {Parts: -1},
		"history":   {History: string(make([]byte, maxHeader))},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := NewWriter(io.Discard, about, Options{})
			require.ErrorIs(t, err, ErrInvalid)
		})
	}
	chunks := []persist.Chunk{{Part: 1}, {Part: -1}, {Keys: -1}}
	if math.MaxInt > math.MaxUint32 {
		tooMany := int64(math.MaxUint32) + 1
		chunks = append(chunks, persist.Chunk{Keys: int(tooMany)})
	}
	for _, c := range chunks {
		w, err := NewWriter(io.Discard, persist.Snapshot{Parts: 1}, Options{})
		require.NoError(t, err)
		require.ErrorIs(t, w.Write(c), ErrInvalid)
		require.ErrorIs(t, w.Write(persist.Chunk{}), ErrInvalid)
		require.ErrorIs(t, w.Close(), ErrInvalid, "Close must fail after a rejected chunk")
	}
}

func TestKeysAreCounted(t *testing.T) {
	about, chunks := sample()
	for _, wrong := range []int64{about.Keys - 1, about.Keys + 1} {
		about.Keys = wrong
		w, err := NewWriter(io.Discard, about, Options{})
		require.NoError(t, err)
		for _, c := range chunks {
			require.NoError(t, w.Write(c))
		}
		require.ErrorIs(t, w.Close(), ErrIncomplete)
		require.ErrorIs(t, w.Close(), ErrIncomplete, "a second Close must return the same error")
	}
}

func TestCounts(t *testing.T) {
	about, chunks := sample()
	b := written(t, about, chunks, Options{})
	var effects int64
	for _, c := range chunks {
		effects += int64(len(c.Effects))
	}
	require.Equal(t, Counts{Chunks: 4, Keys: 7, Effects: effects, Bytes: int64(len(b))}, verified(t, b).Counts)
	r, err := NewReader(bytes.NewReader(b), Options{})
	require.NoError(t, err)
	begun := r.Counts()
	require.Positive(t, begun.Bytes)
	_, err = r.Next()
	require.NoError(t, err)
	require.Equal(t, Counts{Chunks: 1, Keys: 3, Effects: 15, Bytes: begun.Bytes + headSize + 15}, r.Counts())
}

func TestVerify(t *testing.T) {
	about, chunks := sample()
	b := written(t, about, chunks, Options{Creator: "a test"})
	report := verified(t, b)
	require.Equal(t, about, report.About)
	require.Equal(t, "a test", report.Creator)

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := Verify(ctx, bytes.NewReader(b), Options{})
	require.ErrorIs(t, err, context.Canceled)
	_, err = Verify(t.Context(), bytes.NewReader(b[:len(b)-1]), Options{})
	requireCorruption(t, err)
}

// failing is a writer that fails once it has accepted left bytes.
type failing struct{ left int }

func (f *failing) Write(b []byte) (int, error) {
	if f.left -= len(b); f.left < 0 {
		return 0, errDisk
	}
	return len(b), nil
}

func TestWriteErrorIsSticky(t *testing.T) {
	to := &failing{1 << 20}
	w, err := NewWriter(to, persist.Snapshot{Parts: 1}, Options{Uncompressed: true})
	require.NoError(t, err)
	for range 100 {
		if err = w.Write(persist.Chunk{Effects: make([]byte, 64<<10)}); err != nil {
			break
		}
	}
	require.ErrorIs(t, err, errDisk)
	to.left = 1 << 30 // the writer works again
	require.ErrorIs(t, w.Write(persist.Chunk{}), errDisk)
	require.ErrorIs(t, w.Close(), errDisk)
}

func TestWriteAfterCloseFails(t *testing.T) {
	var b bytes.Buffer
	w, err := NewWriter(&b, persist.Snapshot{Parts: 1}, Options{})
	require.NoError(t, err)
	require.NoError(t, w.Close())
	require.ErrorIs(t, w.Write(persist.Chunk{}), fs.ErrClosed)
	require.ErrorIs(t, w.Close(), fs.ErrClosed)
	verified(t, b.Bytes())
}

func TestReadErrorsAreNotCorruption(t *testing.T) {
	about, chunks := sample()
	b := written(t, about, chunks, Options{})
	for n := range len(b) + 1 {
		_, _, err := readAll(io.MultiReader(bytes.NewReader(b[:n]), iotest.ErrReader(errDisk)), Options{Name: "it"})
		require.ErrorIs(t, err, errDisk, n)
		require.NotErrorIs(t, err, persist.ErrCorrupt, n)
		require.ErrorContains(t, err, "cannot read it")
	}
}
