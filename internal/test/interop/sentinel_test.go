package interop

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

var (
	promotions = flag.Int("promotions", 1, "how often TestSentinelPromotes kills the primary of a group")
	groups     = flag.Int("groups", 1, "number of groups in TestSentinelPromotes; -parallel limits how many run concurrently")
)

// writer adds numbers to a set, and remembers those that were acknowledged.
type writer struct {
	key   string
	mu    sync.Mutex
	acked []string
}

func (w *writer) run(ctx context.Context, add func(member string) bool) {
	for i := 0; ctx.Err() == nil; i++ {
		if member := fmt.Sprint(i); add(member) {
			w.mu.Lock()
			w.acked = append(w.acked, member)
			w.mu.Unlock()
		}
		if i%testenv.Short(10, 2) == 0 {
			<-time.After(20 * time.Millisecond)
		}
	}
}

func (w *writer) members() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.acked
}

func (w *writer) awaitProgress(at *oracle.Node) {
	before := len(w.members())
	at.Until(w.key+" receives more writes", func() bool { return len(w.members()) > before+10 })
}

// lost waits until the writer makes progress, then returns the number of acknowledged members that the server at
// lacks.
func (w *writer) lost(t *testing.T, at *oracle.Node) (n int) {
	w.awaitProgress(at)
	v, err := at.Do(append([]string{"SMISMEMBER", w.key}, w.members()...)...)
	require.NoError(t, err)
	require.NotEmpty(t, v.Elems)
	return len(slices.DeleteFunc(v.Elems, func(is oracle.Value) bool { return is.Text == "1" }))
}

// load starts a go-redis writer that uses WAIT 2, a rueidis writer that does not wait, and a follower store. All
// three find the primary through the sentinels.
func (g *group) load(t *testing.T) (careful, hasty *writer, copied *store.Store) {
	ctx := t.Context()
	careful, hasty, copied = &writer{key: "careful"}, &writer{key: "hasty"}, store.New(store.Options{Follower: true})
	a := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: groupName, SentinelAddrs: g.sentinelAddrs()})
	b, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: g.sentinelAddrs(), Sentinel: rueidis.SentinelOption{MasterSet: groupName}})
	require.NoError(t, err)
	var work sync.WaitGroup
	work.Go(func() {
		careful.run(ctx, func(member string) bool {
			p := a.Pipeline()
			added, wait := p.SAdd(ctx, careful.key, member), p.Do(ctx, "WAIT", 2, 100)
			_, err := p.Exec(ctx)
			return err == nil && added.Val() == 1 && wait.Val() == int64(2)
		})
	})
	work.Go(func() {
		hasty.run(ctx, func(member string) bool {
			return b.Do(ctx, b.B().Sadd().Key(hasty.key).Member(member).Build()).Error() == nil
		})
	})
	work.Go(func() { // a partial replica, which WAIT does not count
		_ = psync.Follow(ctx, copied, psync.Options{Sentinel: psync.Sentinel{Name: groupName, Addresses: g.sentinelAddrs()}, Patterns: []string{"round"}})
	})
	t.Cleanup(func() {
		work.Wait()
		b.Close()
		_, _ = a.Close(), copied.Close()
	})
	return careful, hasty, copied
}

// loadByHandles starts a writer that uses a remote store with WAIT 2. Any error other than remote.ErrUnknown fails
// the test.
func (g *group) loadByHandles(t *testing.T) *writer {
	w, s := &writer{key: "handles"}, remote.New(remote.Options{Addresses: g.sentinelAddrs(), Sentinel: groupName, Wait: 2, RetryTimeout: time.Minute})
	var work sync.WaitGroup
	work.Go(func() {
		w.run(t.Context(), func(member string) bool {
			_, err := types.NewSet[string](s, w.key).Add(t.Context(), member)
			if err != nil && !errors.Is(err, remote.ErrUnknown) && t.Context().Err() == nil {
				t.Error(err)
			}
			return err == nil
		})
	})
	t.Cleanup(func() {
		work.Wait()
		_ = s.Close()
	})
	return w
}

// TestSentinelPromotes kills primaries under load. Writes acknowledged by WAIT must survive, clients must recover
// by themselves, and the old primary must rejoin as a replica.
func TestSentinelPromotes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	program, took := serverProgram(t), make([]time.Duration, *groups**promotions)
	t.Cleanup(func() {
		slices.Sort(took)
		t.Logf("%d promotions, until all sentinels name the new primary: median %v, at most %v", len(took), took[len(took)/2], took[len(took)-1])
	})
	for took := range slices.Chunk(took, *promotions) {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			g := startGroup(t, program, 0, 1, 2)
			careful, hasty, copied := g.load(t)
			handles, p := g.loadByHandles(t), g.settle()
			require.Zero(t, careful.lost(t, p.Node)+handles.lost(t, p.Node))
			for i := range took {
				began := time.Now()
				p.kill()
				require.Eventually(t, func() bool { now := g.primary(); return now != nil && now != p }, testenv.HangTimeout, 50*time.Millisecond)
				took[i] = time.Since(began)
				hasty.awaitProgress(g.sentinels[0].Node) // otherwise it could write to the old primary before that is demoted
				p.start(t)
				p = g.settle()
				require.Zero(t, careful.lost(t, p.Node)+handles.lost(t, p.Node))
				round := p.Must("INCR round")
				p.Until("the copy has moved", func() bool {
					v, _, _ := types.NewString[string](copied, "round").Get(t.Context())
					return v == round
				})
			}
			t.Logf("with WAIT 0 of %d were lost, without %d of %d", len(careful.members()), hasty.lost(t, p.Node), len(hasty.members()))
		})
	}
}

// TestSentinelGroupRecoversFromFullRestart kills all nodes and sentinels, and checks that the group recovers from
// the only persistent node.
func TestSentinelGroupRecoversFromFullRestart(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	program := serverProgram(t)
	for name, kept := range map[string]int{"the primary": 0, "a replica": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := startGroup(t, program, kept)
			p := g.settle()
			for i := range 1000 {
				p.Must("RPUSH list", fmt.Sprint(i))
			}
			require.Equal(t, "2", p.Must("WAIT 2 0"))
			want, all := oracle.Contents(t, p.Client), slices.Concat(g.nodes, g.sentinels)
			for _, p := range all {
				p.kill()
			}
			for _, p := range all {
				p.start(t)
			}
			require.Equal(t, g.nodes[kept].addr, g.settle().addr)
			for _, n := range g.nodes {
				require.Equal(t, want, oracle.Contents(t, n.Client))
			}
		})
	}
}
