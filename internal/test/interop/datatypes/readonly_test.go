package datatypes

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/storetest"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
)

// callHandles makes a fixed series of calls of the handles' methods, and returns their errors. It must run in virtual
// time, because some calls block until their timeout.
func callHandles(t *testing.T, s *store.Store) (errs []error) {
	for seed := range uint64(2000) {
		if _, run := storetest.RandomCall(s, seed); run != nil {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			_, err := run(ctx)
			cancel()
			errs = append(errs, err)
		}
	}
	return errs
}

func TestRandomCallsDoNotChangeReadOnlyStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		opts := store.Options{Clock: redistest.NewClock(time.Unix(1_800_000_000, 0))}
		writer := closeLater(t, must(store.Open(dir, opts)))
		callHandles(t, writer)

		reader := closeLater(t, must(store.OpenReadOnly(t.Context(), dir, opts)))
		for _, err := range callHandles(t, reader) {
			require.NotErrorIs(t, err, store.ErrReplica)
		}
		require.Equal(t, digest(t, writer), digest(t, reader))
		require.Equal(t, writer.Position(), reader.Position())
	})
}
