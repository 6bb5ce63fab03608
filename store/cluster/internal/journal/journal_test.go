package journal

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/engine"
)

func newJournal() *Journal { return New(clocks.System{}, nil, func() {}) }

func write(j *Journal, size int) engine.CommitPoint {
	j.Lock()
	defer j.Unlock()
	seq := j.position + 1
	j.Record(engine.Record{Seq: seq, Effects: make([]byte, size)})
	return engine.CommitPoint{Position: seq, Wrote: true}
}

func TestSealCoversLateCallers(t *testing.T) {
	j := newJournal()
	covered := write(j, 1)
	j.Take()
	dropped := write(j, 1)
	j.Seal()
	require.NoError(t, j.AwaitCommit(t.Context(), covered))
	require.Equal(t, engine.ErrUnknown, j.AwaitCommit(t.Context(), dropped))
}

func TestCanceledWriteIsUnknown(t *testing.T) {
	j := newJournal()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := j.AwaitCommit(ctx, write(j, 1))
	require.ErrorIs(t, err, engine.ErrUnknown)
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, context.Canceled, j.AwaitCommit(ctx, engine.CommitPoint{Position: 1}))
}

func TestFullRoundDelaysWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, admitted := newJournal(), make(chan error, 1)
		fill := func() {
			write(j, maxPending)
			go func() { admitted <- j.Admit(t.Context()) }()
			synctest.Wait()
			require.Empty(t, admitted)
			require.True(t, j.Wanted())
		}
		fill()
		j.Take()
		require.NoError(t, <-admitted)
		fill()
		j.Abort()
		require.Equal(t, engine.ErrNotLeader, <-admitted)
	})
}

func TestRecordDoesNotAllocate(t *testing.T) {
	j, r := newJournal(), engine.Record{Effects: make([]byte, 50)}
	round := func() {
		for range 100 {
			j.Record(r)
		}
		j.Take()
		j.Commit()
	}
	require.LessOrEqual(t, testing.AllocsPerRun(10, round), 3.0,
		"expected at most three allocations: the round, its channel and its entry")
}
