package engine

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestCloseWaitsForCommitOfLongTx(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, closed := New(Options{}), make(chan struct{}, 1)
		tx := e.BeginKey(key("k"))
		defer tx.Commit()
		first := tx.BeginLong()
		go func() { e.Close(); closed <- struct{}{} }()
		synctest.Wait()
		first.End()
		defer tx.BeginLong().End()
		synctest.Wait()
		require.Empty(t, closed)
	})
}
