package store_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// BenchmarkLoggedSet measures Set with the default options of a directory, including the rewrites of the log. The
// values cannot be compressed.
func BenchmarkLoggedSet(b *testing.B) {
	for _, size := range []int{16, 4 << 10, 64 << 10, 1 << 20} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			s, err := store.Open(b.TempDir(), store.Options{Durability: store.Durability{NoCloseSnapshot: true}})
			require.NoError(b, err)
			defer func() { require.NoError(b, s.Close()) }()

			value := make([]byte, size)
			_, err = rand.NewChaCha8([32]byte{}).Read(value)
			require.NoError(b, err)
			keys := make([]types.String[[]byte], min(32<<20/size, 100_000))
			for i := range keys {
				keys[i] = types.NewString[[]byte](s, fmt.Sprint("key:", i))
			}

			b.SetBytes(int64(size))
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				if err := keys[i%len(keys)].Set(b.Context(), value); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
