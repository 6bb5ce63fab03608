//go:build unix

package traffic

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

const (
	hotKey = "total"
	users  = 10_000

	// Requests with the short timeout give up during a pause, and those with the long one form a backlog.
	shortTimeout = 100 * time.Millisecond
	longTimeout  = 30 * time.Second

	// window is the period for which latencies are summarized.
	window = 250 * time.Millisecond
)

// A load sends requests to a store, and records their outcomes.
type load struct {
	store *store.Store
	start time.Time

	// The effects that the calls have reported.
	increments, pushed, popped atomic.Int64

	mu      sync.Mutex
	windows []outcomes // by the time of arrival
	err     error      // the first unexpected error
}

// outcomes describes the requests that arrived in one window.
type outcomes struct {
	hot, other []time.Duration // the latencies, by whether the request needs the hot key
	timeouts   int
}

// A request is one kind of call. i is the number of the arrival.
type request struct {
	every int // one request for this many Updates
	hot   bool
	call  func(l *load, ctx context.Context, i int) error
}

var requests = []request{
	{every: 1, hot: true, call: (*load).order},
	{every: 11, hot: true, call: (*load).count},
	{every: 11, hot: true, call: (*load).view},
	{every: 11, call: (*load).push},
	{every: 11, call: (*load).pop},
	{every: 5, call: (*load).set},
	{every: 5, call: (*load).get},
}

// hadEffect reports whether a write that returned err has changed the store.
func hadEffect(err error) bool { return err == nil || errors.Is(err, store.ErrNotDurable) }

// order is an Update of a user's key and the hot key. Half of the orders list their keys.
func (l *load) order(ctx context.Context, i int) error {
	keys := []string{"user:" + strconv.Itoa(i%users), hotKey}
	var listed []string
	if i/2%2 == 0 {
		listed = keys
	}
	err := l.store.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		for _, key := range keys {
			if _, err := types.NewCounter(tx, key).Incr(ctx); err != nil {
				return err
			}
		}
		return nil
	}, listed...)
	if hadEffect(err) {
		l.increments.Add(1)
	}
	return err
}

func (l *load) count(ctx context.Context, _ int) error {
	_, err := types.NewCounter(l.store, hotKey).Incr(ctx)
	if hadEffect(err) {
		l.increments.Add(1)
	}
	return err
}

func (l *load) view(ctx context.Context, _ int) error {
	return l.store.View(ctx, func(ctx context.Context, tx *store.Tx) error {
		_, err := tx.Exists(ctx, hotKey)
		return err
	}, hotKey)
}

func (l *load) jobs() types.List[int] { return types.NewList[int](l.store, "jobs") }

func (l *load) push(ctx context.Context, i int) error {
	_, err := l.jobs().PushBack(ctx, i+1)
	if hadEffect(err) {
		l.pushed.Add(1)
	}
	return err
}

func (l *load) pop(ctx context.Context, _ int) error {
	job, _, err := l.jobs().PopFront(ctx)
	if job != 0 {
		l.popped.Add(1)
	}
	return err
}

func (l *load) page(i int) types.String[[]byte] {
	return types.NewString[[]byte](l.store, "page:"+strconv.Itoa(i%users))
}

var page = make([]byte, 500)

func (l *load) set(ctx context.Context, i int) error { return l.page(i).Set(ctx, page) }

func (l *load) get(ctx context.Context, i int) error {
	_, _, err := l.page(i).Get(ctx)
	return err
}

// run starts rate Updates a second, and the other requests, until ctx is done. It then waits for all of them.
func (l *load) run(ctx context.Context, rate int) {
	var wg sync.WaitGroup
	defer wg.Wait()
	interval := time.Second / time.Duration(rate)
	for i := 0; ctx.Err() == nil; i++ {
		// After a pause of the process, the requests that are due arrive at once, as from a socket's buffer.
		arrival := l.start.Add(time.Duration(i) * interval)
		time.Sleep(time.Until(arrival))
		for _, r := range requests {
			if i%r.every == 0 {
				wg.Go(func() { l.serve(r, i, arrival) })
			}
		}
	}
}

func (l *load) serve(r request, i int, arrival time.Time) {
	timeout := shortTimeout
	if i%2 == 0 {
		timeout = longTimeout
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := r.call(l, ctx, i)
	latency := time.Since(arrival)

	l.mu.Lock()
	defer l.mu.Unlock()
	index := int(arrival.Sub(l.start) / window)
	for len(l.windows) <= index {
		l.windows = append(l.windows, outcomes{})
	}
	w := &l.windows[index]
	if r.hot {
		w.hot = append(w.hot, latency)
	} else {
		w.other = append(w.other, latency)
	}

	switch {
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, store.ErrNotDurable):
		w.timeouts++
	case l.err == nil:
		l.err = err
	}
}

// between returns the windows that lie entirely in a period. run must have returned.
func (l *load) between(from, to time.Time) []outcomes {
	end := min(int(to.Sub(l.start)/window), len(l.windows))
	first := min(int(from.Sub(l.start)/window)+1, end)
	return l.windows[first:end]
}

// requireConsistent checks that the data agrees with what the calls have reported. run must have returned.
func (l *load) requireConsistent(t *testing.T) {
	require.NoError(t, l.err)
	total, _, err := types.NewString[int64](l.store, hotKey).Get(t.Context())
	require.NoError(t, err)
	require.Equal(t, l.increments.Load(), total, "expected one increment for each call that reported one")
	left, err := l.jobs().Len(t.Context())
	require.NoError(t, err)
	require.Equal(t, l.pushed.Load(), l.popped.Load()+left, "expected each job to be returned or left in the list")
}

// p99 returns the 99th percentile of all given latencies.
func p99(latencies ...[]time.Duration) time.Duration {
	all := slices.Concat(latencies...)
	if len(all) == 0 { // the load itself has fallen behind
		return longTimeout
	}
	slices.Sort(all)
	return all[len(all)*99/100]
}
