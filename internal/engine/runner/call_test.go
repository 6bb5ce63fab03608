package runner

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
)

func TestJoinedCallWaitsForKeyWithoutRestartingTransaction(t *testing.T) {
	e := engine.New(engine.Options{})
	defer e.Close()
	own := []engine.Key{engine.StringKey("own")}
	other := engine.StringKey("other")

	holding := make(chan struct{})
	release := make(chan struct{})
	done := make(chan error)
	holdOther := func() {
		done <- Update(t.Context(), e, []engine.Key{other}, Options{}, func(context.Context, *Session) error {
			close(holding)
			<-release
			return nil
		})
	}

	runs := 0
	require.NoError(t, Update(t.Context(), e, own, Options{}, func(ctx context.Context, s *Session) error {
		runs++
		require.Equal(t, 1, runs)

		// Only the older of two transactions may wait for the other.
		go holdOther()
		<-holding

		var c Call
		defer c.Abort()
		require.NoError(t, c.Join(ctx, s, Writes, own))
		_, err := c.Tx().LookupNoEffects(other)
		require.ErrorIs(t, err, engine.ErrRestart)

		close(release)
		require.NoError(t, c.Restart(ctx))
		_, err = c.Tx().LookupNoEffects(other)
		c.Commit(err)
		return err
	}))
	require.NoError(t, <-done)
}
