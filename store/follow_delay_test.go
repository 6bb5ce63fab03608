package store_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
)

// requireRunning checks that Replicate has not returned.
func requireRunning(t *testing.T, r *replication) {
	t.Helper()
	synctest.Wait()
	select {
	case <-r.done:
		require.Fail(t, "replication must continue", "Replicate returned: %v", r.err)
	default:
	}
}

func TestViewDelaysRecords(t *testing.T) {
	inMemoryAndOnDisk(t, store.Options{Follower: true}, func(t *testing.T, f *store.Store) {
		log := new(oracle.LogBuffer)
		p := newPrimary(t, store.Options{Logger: log.Logger()})
		counted := &countingFollower{Follower: f.Follower()}
		r := follow(t, p, counted, replicate.Options{})
		synctest.Wait()

		end := hold(t, f.View, "k")
		write(t, p, 3)
		time.Sleep(time.Second)
		requireLogged(t, log, 0, "follower delayed by a transaction")
		time.Sleep(time.Hour)
		requireRunning(t, r)
		requireLogged(t, log, 1, "follower delayed by a transaction")
		followers, _ := bridge.Engine(p).Followers()
		require.Equal(t, []int64{0}, followers.Positions, "a record must not be acknowledged before it is applied")

		end()
		requireEqual(t, p, f)
		require.EqualValues(t, 1, counted.snapshots.Load())
	})
}

func TestViewDelaysFullSync(t *testing.T) {
	inMemoryAndOnDisk(t, store.Options{Follower: true}, func(t *testing.T, f *store.Store) {
		p := newPrimary(t, store.Options{})
		put(t, p, "other")
		syncOnce(t, f)
		end := hold(t, f.View, "k")
		r := follow(t, p, f.Follower(), replicate.Options{})
		time.Sleep(time.Hour)
		requireRunning(t, r)
		require.Zero(t, f.Position())

		end()
		requireEqual(t, p, f)
	})
}

func TestLagFromViewCausesOneResync(t *testing.T) {
	const lag = 300 << 10
	for name, fullSync := range map[string]bool{"during Append": false, "during Commit": true} {
		t.Run(name, func(t *testing.T) {
			inMemoryAndOnDisk(t, store.Options{Follower: true}, func(t *testing.T, f *store.Store) {
				p := newPrimary(t, store.Options{Backlog: replicate.Backlog{Bytes: 1, Lag: lag}})
				var end func()
				if fullSync {
					syncOnce(t, f)
					end = hold(t, f.View, "k")
				}
				counted := &countingFollower{Follower: f.Follower()}
				r := follow(t, p, counted, replicate.Options{})
				synctest.Wait()
				if !fullSync {
					end = hold(t, f.View, "k")
				}

				for range 20 {
					write(t, p, 100)
					time.Sleep(time.Minute)
				}
				requireRunning(t, r)
				require.Less(t, p.ReplicationStatus().Backlog, int64(lag))

				end()
				requireEqual(t, p, f)
				require.EqualValues(t, 2, counted.snapshots.Load())
			})
		})
	}
}

// hangingFollower is a Follower whose Append applies the records and then blocks until its context is done.
type hangingFollower struct{ replicate.Follower }

func (f hangingFollower) Append(ctx context.Context, records []persist.Record) error {
	if err := f.Follower.Append(ctx, records); err != nil {
		return err
	}
	<-ctx.Done()
	return ctx.Err()
}

func TestFollowerTimesOutAfterView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPrimary(t, store.Options{})
		f := newFollower(t, nil)
		r := follow(t, p, hangingFollower{f.Follower()}, replicate.Options{})
		synctest.Wait()
		end := hold(t, f.View, "k")
		write(t, p, 1)
		time.Sleep(time.Hour)

		end()
		time.Sleep(59 * time.Second)
		requireRunning(t, r)
		time.Sleep(2 * time.Second)
		<-r.done
		require.ErrorIs(t, r.err, replicate.ErrTooSlow)
	})
}

func TestEarlierViewDoesNotExcuseLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPrimary(t, store.Options{Backlog: replicate.Backlog{Bytes: 1, Lag: 1}})
		f := newFollower(t, nil)
		slow := newSlowFollower(f.Follower())
		slow.resume()
		r := follow(t, p, slow, replicate.Options{})
		synctest.Wait()
		end := hold(t, f.View, "k")
		write(t, p, 1)
		synctest.Wait()
		end()

		slow.pause()
		write(t, p, 500)
		synctest.Wait()
		require.Zero(t, p.ReplicationStatus().Followers)
		<-r.done
		require.ErrorIs(t, r.err, replicate.ErrTooSlow)
	})
}
