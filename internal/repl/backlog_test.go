package repl

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

func TestBacklogMatchesStream(t *testing.T) {
	source := rand.NewChaCha8([32]byte{byte(testenv.Seed(t))})
	r := rand.New(source)
	stream := make([]byte, 8<<20)
	_, _ = source.Read(stream) // never fails
	original := bytes.Clone(stream)

	const limit = 200 << 10
	l := backlog{first: 5, end: 5}
	buf := make([]byte, limit)
	for l.end < 7<<20 {
		b := stream[l.end:][:r.IntN(1<<r.IntN(20))]
		if r.IntN(2) == 0 {
			l.add(b)
		} else {
			l.share(b)
		}
		l.trim(l.end - r.Int64N(limit))
		require.Less(t, l.end-l.first, int64(limit+blockBytes))
		require.GreaterOrEqual(t, l.memory(), l.end-l.first)

		offset := l.first + r.Int64N(l.end-l.first+1)
		n := r.Int64N(limit)
		require.True(t, bytes.Equal(original[offset:min(offset+n, l.end)], l.read(offset, buf[:n])))
	}
	require.True(t, bytes.Equal(original, stream), "shared memory must not be written")
	l.trim(l.end)
	require.LessOrEqual(t, l.memory(), int64(maxSpareBlocks*blockBytes))
}
