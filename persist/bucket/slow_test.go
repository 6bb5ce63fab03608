package bucket_test

import (
	"context"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
)

// slowFolders delays each batch of names that Dir reads, as a network file system does.
type slowFolders struct{ persist.Bucket }

func (b slowFolders) List(ctx context.Context, prefix, after string) iter.Seq2[string, error] {
	return b.Bucket.List(slowContext{ctx}, prefix, after)
}

type slowContext struct{ context.Context }

func (c slowContext) Err() error {
	time.Sleep(9 * time.Second)
	return c.Context.Err()
}

func TestSlowListingDoesNotTimeOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := t.TempDir()
		s, err := store.Open(t.TempDir(), store.Options{Durability: store.Durability{Backup: store.Backup{To: bucket.Dir(root)}}})
		require.NoError(t, err)
		require.NoError(t, s.Close())
		for i := range 2100 {
			require.NoError(t, os.WriteFile(filepath.Join(root, "log", fmt.Sprint("0.", i)), nil, 0o600))
		}

		_, err = bucket.Verify(t.Context(), slowFolders{bucket.Dir(root)})
		require.NoError(t, err)
	})
}
