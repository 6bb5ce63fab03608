package queue

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/bridge/scriptrun"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// TestWritesMatchScript adds each job with the script, with the commands of a remote transaction and, if it has no
// metadata, with handles.
func TestWritesMatchScript(t *testing.T) {
	const runningEntry = "older @lease"
	send := scriptrun.New("return redis.call(unpack(ARGV))")
	limit := Limit{Key: "tenant", Rate: 5}
	for _, o := range []JobOptions{
		{},
		{Delay: time.Minute},
		{Headers: map[string]string{"request": "7"}},
		{UniqueID: "u"},
		{UniqueID: "u", Delay: time.Minute},
		{UniqueID: "u", Limit: limit},
		{UniqueID: "u", Limit: limit, Delay: time.Minute},
		{UniqueID: "u", Rerun: true, Delay: time.Minute},
	} {
		bubble(t, store.Options{}, func(t *testing.T, _ *store.Store) { // the bubble's clock stands still
			ctx := t.Context()
			job, err := o.newJob()
			require.NoError(t, err)
			job.id = "id"
			job.payload = []byte("value")

			entry := ""
			if o.Rerun {
				entry = runningEntry
			}
			dumpAfter := func(add func(q *queue)) any {
				s := store.New(store.Options{})
				defer func() { _ = s.Close() }()
				q := &New[string](s, "q", Options{}).untyped
				if entry != "" {
					_, err := types.NewHash[string, string](s, q.keys[uniqueKey]).Set(ctx, o.UniqueID, entry)
					require.NoError(t, err)
				}
				add(q)
				return bridge.Engine(s).Dump()
			}

			want := dumpAfter(func(q *queue) {
				_, err := q.addByScript(ctx, q.store, &job)
				require.NoError(t, err)
			})
			require.Equal(t, want, dumpAfter(func(q *queue) {
				for _, w := range q.appendWrites(nil, &job, q.eng.WallMillis(), entry) {
					words, _ := w.arguments()
					var args []any
					for _, word := range words {
						args = append(args, word)
					}
					_, err := scriptrun.Run[int64](ctx, q.store, send, []string{w.key}, args...)
					require.NoError(t, err)
				}
			}), "%+v", o)
			if job.metadata == "" {
				require.Equal(t, want, dumpAfter(func(q *queue) { require.NoError(t, q.addLocally(ctx, q.store, job)) }))
			}
		})
	}
}
