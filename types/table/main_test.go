package table_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/residedb/reside/store"
)

// TestMain checks for goroutine leaks.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newStore(t testing.TB, o store.Options) *store.Store {
	s := store.New(o)
	t.Cleanup(func() { _ = s.Close() })
	return s
}
