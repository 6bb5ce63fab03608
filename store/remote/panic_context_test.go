package remote_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

type brokenDeadline struct{ context.Context }

func (brokenDeadline) Deadline() (time.Time, bool) { panic("broken context") }

func TestPanickingContextLeavesSharedConnectionUsable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, remote.Options{Dial: redistest.New(t, redistest.Options{}).Dial}, serviceAddr)
		counter := types.NewCounter(s, "k")
		require.Panics(t, func() { _ = counter.Set(brokenDeadline{context.Background()}, 1) })

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.NoError(t, counter.Set(ctx, 2))
	})
}
