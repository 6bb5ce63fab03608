package commands

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
)

func listKey(format string, args ...any) engine.Key {
	return engine.KeyOf(fmt.Appendf(nil, format, args...))
}

func push(t testing.TB, e *engine.Engine, k engine.Key, elements ...string) {
	t.Helper()
	var list [][]byte
	for _, v := range elements {
		list = append(list, []byte(v))
	}
	_, err := command.Value(context.Background(), &command.Target{Engine: e}, command.RPush, k, command.PushArgs{Key: k, Elements: list})
	require.NoError(t, err)
}

// wait runs BLPOP on keys and passes the result to take. Calls to take occur in commit order.
func wait(ctx context.Context, e *engine.Engine, take func(key, v string), keys ...engine.Key) error {
	return command.DoWait(ctx, &command.Target{Engine: e}, command.BLPop, command.BPopArgs{Keys: keys}, func(p command.Popped) error {
		take(string(p.Key), string(p.Items[0]))
		return nil
	})
}

// awaitBlocked polls until n callers are blocked.
func awaitBlocked(t testing.TB, e *engine.Engine, n int64) {
	t.Helper()
	require.Eventually(t, func() bool { return e.Stats().Waiting == n }, testenv.HangTimeout, 100*time.Microsecond)
}

// TestWaitersServedInOrder blocks waiters one after another and checks that they are served in FIFO order, whether
// the elements are pushed singly or in one command.
func TestWaitersServedInOrder(t *testing.T) {
	for _, atOnce := range []bool{false, true} {
		e := engine.New(engine.Options{})
		const n = 30
		got := make([]string, n)
		var all sync.WaitGroup
		for i := range n {
			all.Go(func() {
				keys := []engine.Key{listKey("a"), listKey("b%d", i)}
				_ = wait(context.Background(), e, func(_, v string) { got[i] = v }, keys...)
			})
			awaitBlocked(t, e, int64(i+1))
		}
		var elements []string
		for i := range n {
			elements = append(elements, strconv.Itoa(i))
		}
		if atOnce {
			push(t, e, listKey("a"), elements...)
		} else {
			for _, v := range elements {
				push(t, e, listKey("a"), v)
			}
		}
		all.Wait()
		require.Equal(t, elements, got)
		require.Zero(t, e.Stats().Waiting)
		e.Close()
	}
}

func TestPushServesWaiterBeforeReturning(t *testing.T) {
	e := engine.New(engine.Options{})
	defer e.Close()
	for range 50 {
		var served atomic.Bool
		done := make(chan error)
		go func() {
			done <- wait(context.Background(), e, func(string, string) { served.Store(true) }, listKey("k"))
		}()
		awaitBlocked(t, e, 1)
		push(t, e, listKey("k"), "v")
		require.True(t, served.Load())
		require.NoError(t, <-done)
	}
}

// TestBlockingStress pushes thousands of elements to several lists while waiters pop them with short timeouts and
// cancellations. It checks that no element is lost or duplicated and that each list preserves each producer's
// order.
func TestBlockingStress(t *testing.T) {
	const producers, consumers, lists = 4, 8, 3
	total := testenv.Short(20_000, 4000)
	e := engine.New(engine.Options{})
	defer e.Close()
	var log recorder
	e.Attach(e.Tap(log.sink))
	s := &stress{eng: e, seen: map[string]int{}, last: map[[2]string]int{}}
	for i := range lists {
		s.keys = append(s.keys, listKey("list%d", i))
	}
	ctx, stop := context.WithCancel(context.Background())
	var busy, takers sync.WaitGroup
	for p := range producers {
		busy.Go(func() { s.produce(t, p, total/producers) })
	}
	for i := range uint64(consumers) {
		takers.Go(func() { s.consume(ctx, rand.New(rand.NewPCG(i, 1))) })
	}
	busy.Wait()
	require.Eventually(t, func() bool { return s.taken() == total }, testenv.HangTimeout, time.Millisecond,
		"timed out waiting for all elements to be popped")
	stop()
	takers.Wait()
	require.Empty(t, s.wrong)
	require.Len(t, s.seen, total)
	require.Zero(t, e.Len(0))
	require.Zero(t, e.Stats().Waiting)
	require.Positive(t, s.late, "expected some waits to end without an element")
	require.Zero(t, e.Memory())
	log.check(t, e, newLeapClock())
}

// stress is the state shared by the goroutines of a stress test.
type stress struct {
	eng  *engine.Engine
	keys []engine.Key

	mu    sync.Mutex
	seen  map[string]int    // elements that were taken
	last  map[[2]string]int // last number popped, by list and producer
	wrong []string
	late  int // waits that ended without an element
}

// produce pushes numbered elements, some of them two at a time to two lists.
func (s *stress) produce(t *testing.T, producer, n int) {
	r := rand.New(rand.NewPCG(uint64(producer), 2))
	for i := 0; i < n; i++ {
		a, b := s.keys[r.IntN(len(s.keys))], s.keys[r.IntN(len(s.keys))]
		if i+1 == n || r.IntN(4) > 0 {
			push(t, s.eng, a, fmt.Sprintf("%d:%d", producer, i))
			continue
		}
		s.pushBoth(t, [2]engine.Key{a, b}, fmt.Sprintf("%d:%d", producer, i), fmt.Sprintf("%d:%d", producer, i+1))
		i++
	}
}

// pushBoth pushes v to the first key and w to the second in one transaction.
func (s *stress) pushBoth(t *testing.T, keys [2]engine.Key, v, w string) {
	tx := s.eng.Begin(engine.Plan{Keys: keys[:1], Undo: true})
	for {
		_, err := tx.ListPush(keys[0], true, []byte(v))
		if err == nil {
			_, err = tx.ListPush(keys[1], true, []byte(w))
		}
		if err == nil {
			tx.Commit()
			return
		}
		require.ErrorIs(t, err, engine.ErrRestart)
		tx = tx.Restart()
	}
}

// consume repeatedly blocks on a random subset of the lists until ctx is done.
func (s *stress) consume(ctx context.Context, r *rand.Rand) {
	for ctx.Err() == nil {
		var keys []engine.Key
		for _, i := range r.Perm(len(s.keys))[:1+r.IntN(len(s.keys))] {
			keys = append(keys, s.keys[i])
		}
		limited, cancel := context.WithTimeout(ctx, 2*time.Millisecond)
		if r.IntN(4) == 0 {
			go cancel() // races with blocking and being served
		}
		err := wait(limited, s.eng, s.take, keys...)
		cancel()
		if err != nil {
			s.mu.Lock()
			s.late++
			s.mu.Unlock()
		}
	}
}

// take records that v was popped from key and checks for duplicates and reordering. It runs with the list locked.
func (s *stress) take(key, v string) {
	var producer, i int
	_, _ = fmt.Sscanf(v, "%d:%d", &producer, &i)
	s.mu.Lock()
	defer s.mu.Unlock()
	from := [2]string{key, strconv.Itoa(producer)}
	if last, ok := s.last[from]; ok && i <= last {
		s.wrong = append(s.wrong, fmt.Sprintf("%s after %d from %s", v, last, key))
	}
	if s.seen[v]++; s.seen[v] > 1 {
		s.wrong = append(s.wrong, v+" twice")
	}
	s.last[from] = i
}

func (s *stress) taken() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.seen)
}

// TestBLMoveRing moves elements around a ring of lists with blocked BLMOVEs that serve each other, while other
// clients pop them. It checks that no element is lost or duplicated.
func TestBLMoveRing(t *testing.T) {
	const ring = 5
	total := testenv.Short(1000, 300)
	e := engine.New(engine.Options{})
	defer e.Close()
	s := &stress{eng: e, seen: map[string]int{}, last: map[[2]string]int{}}
	for i := range ring {
		s.keys = append(s.keys, listKey("ring%d", i))
	}
	ctx, stop := context.WithCancel(context.Background())
	var movers, takers sync.WaitGroup
	for i := range 2 * ring {
		a := command.MoveArgs{Src: s.keys[i%ring], Dst: s.keys[(i+1)%ring], From: command.Left, To: command.Right}
		movers.Go(func() { s.move(ctx, a) })
	}
	for i := range uint64(2) {
		takers.Go(func() {
			r := rand.New(rand.NewPCG(i, 3))
			for ctx.Err() == nil {
				limited, cancel := context.WithTimeout(ctx, 2*time.Millisecond)
				_ = wait(limited, e, func(_, v string) { s.once(v) }, s.keys[r.IntN(ring)])
				cancel()
			}
		})
	}
	r := rand.New(rand.NewPCG(1, 1))
	for i := range total {
		push(t, e, s.keys[r.IntN(ring)], strconv.Itoa(i))
	}
	require.Eventually(t, func() bool { return s.taken() == total }, testenv.HangTimeout, time.Millisecond,
		"timed out waiting for all elements to be popped")
	stop()
	movers.Wait()
	takers.Wait()
	require.Empty(t, s.wrong)
	require.Zero(t, e.Len(0))
	require.Zero(t, e.Stats().Waiting)
	counted, accounted := e.Recount()
	require.Equal(t, counted, accounted)
}

// move runs BLMOVE repeatedly until ctx is done.
func (s *stress) move(ctx context.Context, a command.MoveArgs) {
	for ctx.Err() == nil {
		limited, cancel := context.WithTimeout(ctx, 2*time.Millisecond)
		err := command.DoWait(limited, &command.Target{Engine: s.eng}, command.BLMove, a, func([]byte) error { return nil })
		cancel()
		if err != nil && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled) {
			s.mu.Lock()
			s.wrong = append(s.wrong, err.Error())
			s.mu.Unlock()
		}
	}
}

// once records that v was popped and checks for duplicates, but not for order.
func (s *stress) once(v string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.seen[v]++; s.seen[v] > 1 {
		s.wrong = append(s.wrong, v+" twice")
	}
}

// TestBLMoveCycleOfTwo checks that two blocked BLMOVEs that feed each other leave the element in the list it was
// pushed to.
func TestBLMoveCycleOfTwo(t *testing.T) {
	e := engine.New(engine.Options{})
	defer e.Close()
	a, b := listKey("a"), listKey("b")
	done := make(chan error, 2)
	for i, m := range []command.MoveArgs{{Src: a, Dst: b}, {Src: b, Dst: a}} {
		m.From, m.To = command.Left, command.Right
		go func() {
			done <- command.DoWait(context.Background(), &command.Target{Engine: e}, command.BLMove, m, func([]byte) error { return nil })
		}()
		awaitBlocked(t, e, int64(i+1))
	}
	push(t, e, a, "v")
	require.NoError(t, <-done)
	require.NoError(t, <-done)
	var key string
	require.NoError(t, wait(context.Background(), e, func(k, _ string) { key = k }, b, a))
	require.Equal(t, "a", key)
}

// TestCancelRacesWithPush cancels a BLPOP concurrently with a push and checks that the element is either returned
// or still in the list.
func TestCancelRacesWithPush(t *testing.T) {
	e := engine.New(engine.Options{})
	defer e.Close()
	k := listKey("k")
	served, cancelled := 0, 0
	for i := range 3000 {
		ctx, cancel := context.WithCancel(context.Background())
		var got string
		done := make(chan error)
		go func() { done <- wait(ctx, e, func(_, v string) { got = v }, k) }()
		go cancel()
		push(t, e, k, strconv.Itoa(i))
		if err := <-done; err == nil {
			require.Equal(t, strconv.Itoa(i), got)
			served++
			continue
		}
		cancelled++
		require.NoError(t, wait(context.Background(), e, func(_, v string) { got = v }, k))
		require.Equal(t, strconv.Itoa(i), got)
	}
	t.Log(served, "served,", cancelled, "cancelled")
	require.Zero(t, e.Len(0))
}

// TestWaiterIgnoresOtherTypes checks that BZPOPMIN stays blocked when its key becomes a list and is served when the
// key becomes a sorted set.
func TestWaiterIgnoresOtherTypes(t *testing.T) {
	e := engine.New(engine.Options{})
	defer e.Close()
	k := listKey("k")
	done := make(chan error)
	go func() {
		done <- command.DoWait(context.Background(), &command.Target{Engine: e}, command.BZPopMin, command.BPopArgs{Keys: []engine.Key{k}}, func(command.ZPopped) error { return nil })
	}()
	awaitBlocked(t, e, 1)
	push(t, e, k, "v")
	awaitBlocked(t, e, 1)
	require.NoError(t, wait(context.Background(), e, func(string, string) {}, k))
	_, err := command.Value(context.Background(), &command.Target{Engine: e}, command.ZAdd, k, command.ZAddArgs{Key: k, Members: []command.Scored{{Score: 1, Member: []byte("m")}}})
	require.NoError(t, err)
	require.NoError(t, <-done)
	require.Zero(t, e.Len(0))
}
