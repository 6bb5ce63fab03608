package store_test

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// steppedWriter is a writer whose Write calls each block until they receive from next.
type steppedWriter struct {
	begun int
	next  chan struct{}
}

func (w *steppedWriter) Write(b []byte) (int, error) {
	w.begun++
	<-w.next
	return len(b), nil
}

// sized returns an in-memory store with the given number of 1 kB values.
func sized(t *testing.T, kilobytes int) *store.Store {
	s := store.New(store.Options{})
	putMany(t, s, kilobytes)
	return s
}

func putMany(t *testing.T, s *store.Store, kilobytes int) {
	for i := range kilobytes {
		require.NoError(t, types.NewString[string](s, strconv.Itoa(i)).Set(t.Context(), strings.Repeat("v", 1000)))
	}
}

// TestExportReportsProgressPerWrite checks that Progress is called for every Write, even while the export's workers
// are blocked on it.
func TestExportReportsProgressPerWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := sized(t, 8000)
		to := &steppedWriter{next: make(chan struct{})}
		told, done := 0, make(chan error, 1)
		go func() {
			_, err := s.Export(t.Context(), to, store.ExportOptions{Progress: func(rdb.Report) { told++ }})
			done <- err
		}()
		for {
			synctest.Wait()
			select {
			case err := <-done:
				require.NoError(t, err)
				require.Greater(t, to.begun, 8)
				require.Equal(t, to.begun+1, told)
				require.NoError(t, s.Close())
				return
			case to.next <- struct{}{}:
			}
		}
	})
}
