package backup

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist/snapshot"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// BenchmarkSplit compares the loading of a backup into three shards with that into a single store.
func BenchmarkSplit(b *testing.B) {
	ctx := context.Background()
	s := store.New(store.Options{})
	defer func() { require.NoError(b, s.Close()) }()
	for i := range 200_000 {
		require.NoError(b, types.NewString[string](s, fmt.Sprint("key:", i)).Set(ctx, fmt.Sprintf("%0100d", i)))
	}
	var backup bytes.Buffer
	_, err := s.Backup(ctx, &backup)
	require.NoError(b, err)

	b.Run("Split", func(b *testing.B) {
		for b.Loop() {
			shards := make([]*engine.Engine, 3)
			for i := range shards {
				shards[i] = engine.New(engine.Options{Databases: 1, Replica: true})
			}
			in, err := snapshot.NewReader(bytes.NewReader(backup.Bytes()), snapshot.Options{})
			require.NoError(b, err)
			require.NoError(b, Split(ctx, in, shards, 0))
		}
	})
	b.Run("Store.Restore", func(b *testing.B) {
		for b.Loop() {
			require.NoError(b, s.Restore(ctx, bytes.NewReader(backup.Bytes())))
		}
	})
}
