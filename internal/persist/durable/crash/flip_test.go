package crash

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/persist"
)

// TestEveryFlippedBit flips bits in a snapshot and its log. Open must either report the file and offset, or report
// the last record as a torn tail and recover the previous position. Without -long it flips one bit per byte.
func TestEveryFlippedBit(t *testing.T) {
	w := newSimulation(t, durable.Options{Policy: durable.Always})
	w.open()
	for c := range change(3) {
		require.NoError(t, w.write(t.Context(), c))
	}
	require.NoError(t, w.store.manager.Save(t.Context()))
	for c := range change(8) {
		require.NoError(t, w.write(t.Context(), 3+c))
	}
	last := w.store.Position()
	left := w.disk.Clone().Kill()
	names, err := left.List()
	require.NoError(t, err)
	require.Len(t, names, 2)
	torn := 0
	for _, name := range names {
		content := readFile(t, left, name)
		for at := range content {
			for bit := range 8 {
				if *long || bit == at%8 {
					torn += w.flip(left.Clone(), name, content, 8*at+bit, last)
				}
			}
		}
	}
	require.Positive(t, torn, "expected some flips in the last record to be treated as a torn tail")
	require.NoError(t, w.store.close())
	w.past.close()
}

// flip opens the store in d with one bit of the file name flipped. It returns 1 if the flip was treated as a torn
// tail, and 0 otherwise.
func (w *simulation) flip(d *vfstest.Mem, name string, content []byte, bit int, last int64) (torn int) {
	w.t.Helper()
	content[bit/8] ^= 1 << (bit % 8)
	replaceFile(w.t, d, name, content)
	content[bit/8] ^= 1 << (bit % 8)
	s, err := open(w.t.Context(), d, w.o, w.clock)
	if err != nil {
		var damage *persist.CorruptionError
		require.ErrorAs(w.t, err, &damage, "bit %d of %s", bit, name)
		require.Equal(w.t, name, damage.File)
		require.LessOrEqual(w.t, damage.Offset, int64(bit/8), "the reported offset must not be after the flipped bit")
		return 0
	}
	found := s.manager.Found().Log
	require.Positive(w.t, found.Torn, "the flip of bit %d of %s was not detected", bit, name)
	require.Equal(w.t, last, found.Lost, "only the last record may be dropped as torn")
	require.Equal(w.t, last-1, s.Position())
	w.check(s, last-1)
	require.NoError(w.t, s.close())
	return 1
}

func readFile(t testing.TB, d vfs.FS, name string) []byte {
	f, err := d.Open(name)
	require.NoError(t, err)
	b, err := io.ReadAll(f)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	return b
}

func replaceFile(t testing.TB, d vfs.FS, name string, b []byte) {
	require.NoError(t, d.Remove(name))
	f, err := d.Create(name)
	require.NoError(t, err)
	_, err = f.Write(b)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}
