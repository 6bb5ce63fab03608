package debug

import (
	"context"
	"errors"
	"fmt"
	"html"
	"iter"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

type email struct {
	To    string
	Order int
}

// queueLink returns the query of the page of a queue in database 0.
func queueLink(name string) string {
	return (&queueState{name: handles.QueueName{Name: name}}).link()
}

// work runs handler on q until the test ends or stop is called.
func work[T any](t testing.TB, q *queue.Queue[T], handler func(context.Context, queue.Job[T]) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = q.Run(ctx, 4, handler)
	}()
	stop = func() { cancel(); <-done }
	t.Cleanup(stop)
	return stop
}

// bury makes dead letters of the ready jobs of q, with the errors that cause returns.
func bury[T any](t testing.TB, q *queue.Queue[T], cause func(T) error) {
	defer work(t, q, func(_ context.Context, j queue.Job[T]) error { return queue.Permanent(cause(j.Value)) })()
	require.Eventually(t, func() bool {
		s := must(q.Stats(t.Context()))
		return s.Ready+s.Running == 0
	}, testenv.HangTimeout, time.Millisecond)
}

// addForeign stores a ready job as another process would, which leaves no trace in the engine's list of queues.
func addForeign(t testing.TB, db store.DB, key, record string) {
	must(types.NewList[string](db, key).PushBack(t.Context(), record))
}

func TestQueuePagesShowEachState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, s := t.Context(), newStore(t, store.Options{})
		h := newHandler(t, s, showAll)
		q := queue.New[any](s, "emails", queue.Options{Backoff: func(int) time.Duration { return time.Hour }})
		dead := must(q.AddWith(ctx, email{"dead@example.com", 1},
			queue.JobOptions{UniqueID: "order-1", Headers: map[string]string{"request": "r-17"}}))
		retried, running := must(q.Add(ctx, email{"retry", 2})), must(q.Add(ctx, email{"hang", 3}))
		work(t, q, func(_ context.Context, j queue.Job[any]) error {
			switch j.Value.(map[string]any)["To"] {
			case "hang":
				<-ctx.Done()
			case "retry":
				return errors.New("try later")
			}
			return queue.Permanent(errors.New("no such mailbox\n\tsend.go:7"))
		})
		time.Sleep(time.Second)
		require.NoError(t, q.Pause(ctx))
		ready := must(q.Add(ctx, email{"waits", 4}))
		time.Sleep(2 * time.Second)

		require.Contains(t, plain(get(t, h, "?page=queues")), "emails paused 0 1 – 2 s 1 1 1")
		for state, want := range map[string]string{
			"": dead + ` unique: order-1 1 Jan 1 00:00:00 Jan 1 00:00:00 no such mailbox More send.go:7 ` +
				`{ "To": "dead@example.com", "Order": 1 } request: r-17`,
			"ready":   ready + ` 1 Jan 1 00:00:01 Jan 1 00:00:01 – { "To": "waits", "Order": 4 }`,
			"delayed": retried + ` 2 Jan 1 00:00:00 Jan 1 01:00:00 try later { "To": "retry", "Order": 2 }`,
			"running": running + ` 1 Jan 1 00:00:00 Jan 1 00:00:30 – { "To": "hang", "Order": 3 }`,
		} {
			require.Contains(t, plain(get(t, h, queueLink("emails")+"&state="+state)), want+" Jobs shown: 1.", state)
		}
		for query, want := range map[string]int{
			queueLink("none"): 404, queueLink("emails") + "&state=x": 400, queueLink("emails") + "&from=-1": 400,
			queueLink("emails") + "&cause=x": 400, queueLink("emails") + "&cause=10-0&process=x": 404,
			queueLink("emails") + "&from=18446744073709551615": 200,
		} {
			require.Equal(t, want, request(h, http.MethodGet, "/"+query).Code, query)
		}
	})
}

var causeLink = regexp.MustCompile(`href="([^"]*cause=[^"]*)"`)

func TestDeadLettersAreGroupedPagedAndSearched(t *testing.T) {
	testenv.Sequential(t)
	s := newStore(t, store.Options{})
	h, q := newHandler(t, s, showAll), queue.New[int](s, "q", queue.Options{})
	var ids []string
	for i := range 120 {
		ids = append(ids, must(q.Add(t.Context(), i)))
	}
	bury(t, q, func(i int) error {
		if i%4 == 0 {
			return fmt.Errorf("user u%d is unknown", i)
		}
		return fmt.Errorf("order %d was refused", i)
	})
	require.Contains(t, plain(get(t, h, "")),
		"A queue has dead letters. Queue q. Jobs that are no longer retried: 120.")
	page := get(t, h, queueLink("q"))
	require.Regexp(t, `90 order \* was refused 30 user u\* is unknown`, plain(page))
	const id = `\b[0-9a-f]{28}\b`
	require.ElementsMatch(t, ids, matches(id, allPages(t, h, queueLink("q"))))
	unknown := allPages(t, h, html.UnescapeString(causeLink.FindAllStringSubmatch(page, -1)[1][1]))
	require.Len(t, matches(id, unknown), 30)
	require.Empty(t, matches("refused", unknown))
	require.Len(t, matches(id, allPages(t, h, queueLink("q")+"&q=was+refused")), 90)
	require.Equal(t, ids[119:], matches(id, allPages(t, h, queueLink("q")+"&q="+ids[119])))
}

func TestLatestDeadLettersComeFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		h := newHandler(t, s, showAll)
		q := queue.New[string](s, "q", queue.Options{})
		added := make([]string, 60)
		latestFirst := make([]string, len(added))
		for i := range added {
			rank := i * 7 % len(added)
			delay := time.Minute - time.Duration(rank)*time.Second
			added[i] = must(q.AddWith(t.Context(), "", queue.JobOptions{Delay: delay}))
			latestFirst[rank] = added[i]
		}
		work(t, q, func(context.Context, queue.Job[string]) error { return queue.Permanent(errors.New("failure")) })
		time.Sleep(62 * time.Second)
		const id = `\b[0-9a-f]{28}\b`
		require.Equal(t, latestFirst, matches(id, allPages(t, h, queueLink("q"))))
		unsorted := allPages(t, h, queueLink("q")+"&unsorted")
		require.Equal(t, added, matches(id, unsorted))
		require.Contains(t, unsorted[0], "took too long")
	})
}

// slowLister is a deadLister that takes the given time for each of its two dead letters if it has to sort them.
type slowLister time.Duration

func (l slowLister) Dead(ctx context.Context) iter.Seq2[queue.DeadLetter[clipped], error] {
	return func(yield func(queue.DeadLetter[clipped], error) bool) {
		yield(queue.DeadLetter[clipped]{LastError: "old"}, ctx.Err())
	}
}

func (l slowLister) DeadNewestFirst(ctx context.Context) iter.Seq2[queue.DeadLetter[clipped], error] {
	return func(yield func(queue.DeadLetter[clipped], error) bool) {
		for range 2 {
			select {
			case <-time.After(time.Duration(l)):
			case <-ctx.Done():
			}
			if !yield(queue.DeadLetter[clipped]{LastError: "recent"}, ctx.Err()) {
				return
			}
		}
	}
}

func TestSlowOrderingOfDeadLettersIsAbandoned(t *testing.T) {
	for delay, want := range map[time.Duration][]string{sortTimeout - 1: {"recent", "recent"}, time.Hour: {"old"}} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), jobsTimeout)
			defer cancel()
			var view jobsView
			var got []string
			for d, err := range view.deadLetters(ctx, slowLister(delay)) {
				require.NoError(t, err)
				got = append(got, d.LastError)
			}
			require.Equal(t, want, got)
			require.Equal(t, delay > sortTimeout, view.Unsorted)
		})
	}
}

func TestRateLimitedJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		h := loggedIn(newHandler(t, s, manage))
		q := queue.New[int](s, "q", queue.Options{})
		must(q.AddWith(t.Context(), 1, queue.JobOptions{Limit: queue.Limit{Rate: 1}}))
		time.Sleep(61 * time.Second)
		page := get(t, h, queueLink("q"))
		require.Regexp(t, "A rate-limited job has waited 1 min 1 s .* Oldest ready 1 min 1 s .* Waits for its rate",
			plain(page))
		require.Contains(t, page, `state=delayed">Details`)
		require.Contains(t, plain(get(t, h, "?page=queues")), "q 0 0 – 1 min 1 s 1")
		require.Contains(t, press(t, h, queueLink("q"), "Cancel"), "The job was canceled")
	})
}

func TestRunningJobShowsLastError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		q := queue.New[int](s, "q", queue.Options{Backoff: func(int) time.Duration { return time.Second }})
		must(q.Add(t.Context(), 1))
		work(t, q, func(_ context.Context, j queue.Job[int]) error {
			if j.Attempt > 1 {
				<-t.Context().Done()
			}
			return errors.New("try later")
		})
		time.Sleep(3 * time.Second)
		require.Contains(t, get(t, newHandler(t, s, showAll), queueLink("q")+"&state=running"), "try later")
	})
}

func TestReadingJobsIsBounded(t *testing.T) {
	h := newHandler(t, newStore(t, store.Options{}), showAll)
	for _, c := range []struct {
		state, search string
		size, want    int64
		delay         time.Duration
	}{
		{state: "ready", want: jobsPerPage + 1},
		{state: "dead", delay: countTimeout / 100, want: 100},
		{state: "dead", search: "none", want: maxJobsRead},
		{state: "dead", search: "none", size: maxJobBytes / 4, want: 5},
	} {
		synctest.Test(t, func(t *testing.T) {
			view := jobsView{State: c.state}
			h.readJobs(&view, func(yield func(job, error) bool) {
				time.Sleep(c.delay)
				for yield(job{Job: queue.Job[clipped]{Value: clipped{size: int(c.size)}}}, nil) {
					time.Sleep(c.delay)
				}
			}, jobFilter{search: c.search}, 0)
			require.Equal(t, c.want, view.Examined)
			require.Equal(t, c.search != "", view.Exhausted)
		})
	}
}

func TestOptionsHideJobs(t *testing.T) {
	const key, value = "secretkey", "secretvalue"
	for _, o := range []Options{{}, {ShowKeys: true}, showAll} {
		s := newStore(t, store.Options{})
		h, q := newHandler(t, s, o), queue.New[string](s, "own", queue.Options{Prefix: key + ":"})
		must(q.AddWith(t.Context(), value, queue.JobOptions{UniqueID: key, Headers: map[string]string{value: value}}))
		bury(t, q, errors.New)
		addForeign(t, s, "queue:{"+key+"}:ready", value+" is not a record")
		own := (&queueState{name: handles.QueueName{Prefix: key + ":", Name: "own"}}).link()
		for _, query := range []string{"", "?page=queues", own, queueLink(key)} {
			page := get(t, h, query)
			require.Contains(t, plain(page), "Queue own.")
			if !o.ShowKeys {
				require.NotContains(t, page, "secret", query)
			} else if !o.ShowValues {
				require.NotContains(t, page, value, query)
			}
		}
		require.Contains(t, plain(get(t, h, queueLink(key))), "record is corrupt")
		for search, visible := range map[string]bool{key: o.ShowKeys, value: o.ShowValues} {
			require.Equal(t, visible, strings.Contains(get(t, h, own+"&q="+search), "Jobs shown: 1."), search)
		}
	}
}

func TestHiddenErrorsAreClassified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, s := t.Context(), newStore(t, store.Options{})
		o := queue.Options{MaxAttempts: 1, Timeout: time.Second, OnError: func(error) {}}
		q := queue.New[int](s, "q", o)
		must(queue.New[string](s, "q", o).Add(ctx, "secret"))
		for i := range 3 {
			must(q.Add(ctx, i))
		}
		must(types.NewHash[string, string](s, "queue:{q}:running").Set(ctx, "lease", "ab 0 0 1"))
		must(types.NewZSet[string](s, "queue:{q}:leases").Add(ctx, "lease", 1))
		time.Sleep(2 * time.Hour) // a job that cannot be decoded waits for other workers at first
		work(t, q, func(ctx context.Context, j queue.Job[int]) error {
			switch j.Value {
			case 0:
				panic("secret")
			case 1:
				<-ctx.Done()
			}
			return errors.New("secret")
		})
		time.Sleep(time.Minute)
		page := plain(get(t, newHandler(t, s, Options{}), queueLink("q")))
		for _, want := range []string{"panicked", "timed out", "returned an error", "decode", "lease expired"} {
			require.Contains(t, page, want)
		}
		require.NotContains(t, page, "secret")
	})
}

func TestBacklogProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		h, q := newHandler(t, s, Options{}), queue.New[int](s, "q", queue.Options{})
		add := func(perSecond, seconds int) {
			for range seconds {
				for range perSecond {
					must(q.Add(t.Context(), 0))
				}
				time.Sleep(time.Second)
			}
		}
		stop := work(t, q, func(context.Context, queue.Job[int]) error { time.Sleep(time.Second); return nil })
		add(3, 100)
		require.NotContains(t, get(t, h, ""), "Warning", "expected no warning while the workers keep up")
		add(8, 100)
		require.Regexp(t, `backlog is growing. Queue q. Ready jobs: \d+.* more are ready than`,
			plain(get(t, h, "?page=memory")))
		add(1, 80)
		require.NotContains(t, get(t, h, ""), "Warning", "expected no warning while the backlog shrinks")
		stop()
		require.NoError(t, q.Pause(t.Context()))
		time.Sleep(time.Minute)
		require.Regexp(t, "No worker is running .* The queue is paused", plain(get(t, h, "")))
	})
}

func TestLockedQueueDoesNotBlockPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		h, q := newHandler(t, s, Options{}), queue.New[int](s, "q", queue.Options{})
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			must(q.In(tx).Add(ctx, 1))
			require.Contains(t, plain(get(t, h, "")), "A queue cannot be read. Cause: context deadline exceeded")
			return nil
		}))
		require.NotContains(t, get(t, h, ""), "Warning")
	})
}

func TestParseQueueKey(t *testing.T) {
	for _, want := range []handles.QueueName{
		{}, {Name: "a"}, {Name: "%"}, {Name: "%7D}{%25"}, {Name: "queue:{x}:ready"}, {Prefix: "app:", Name: "\xff"},
		{Prefix: "{tag}:queue:{a}:", Name: "b"},
	} {
		s := newStore(t, store.Options{})
		must(queue.New[int](s, want.Name, queue.Options{Prefix: want.Prefix}).Add(t.Context(), 1))
		got, ok := parseQueueKey(0, []byte(must(s.Keys(t.Context(), "*"))[0]))
		require.True(t, ok, want)
		require.Equal(t, want, got.queue)
	}
	for _, key := range []string{
		"", "}:ready", "queue:{}:ready", "queue:{a}:leases", "queue:{a}b}:dead", "queue:{%x}:dead", "queues:{a}:ready",
		"queue:{" + strings.Repeat("a", maxSearchedKey) + "}:ready",
	} {
		_, ok := parseQueueKey(0, []byte(key))
		require.False(t, ok && (&keyScan{family: protected.Queue}).matches([]byte(key)), key)
	}
}

func TestFindsQueuesOfOtherProcesses(t *testing.T) {
	s := newStore(t, store.Options{})
	record := fmt.Sprintf("ab 0 %d 1", time.Now().Add(time.Hour).UnixMilli())
	addForeign(t, s.Select(3), "app:queue:{a%7D}:ready", record)
	set(t, s, "queue:{lookalike}:dead", "v")
	page := plain(get(t, newHandler(t, s, Options{ShowKeys: true}), "?page=queues"))
	require.Contains(t, page, "app: a} 3 1")
	require.Contains(t, page, "lookalike 0 The queue cannot be read. Cause: key holds a value of another type.")
	require.NotContains(t, page, "Warning")
	require.Empty(t, bridge.Handles(s).Queues.Names())
}

func TestListOfQueuesIsBounded(t *testing.T) {
	testenv.Sequential(t)
	s := newStore(t, store.Options{})
	h := newHandler(t, s, showAll)
	for _, name := range numbered("old", maxRows+1) {
		addForeign(t, s, "queue:{"+name+"}:ready", "ab 0 0 1")
	}
	page := plain(get(t, h, "?page=queues"))
	require.Contains(t, page, "Not all queues fit")
	require.Contains(t, page, "Other queues with this problem: 197.")
	require.Len(t, h.queues.report().queues, maxRows)
	require.NoError(t, s.FlushAll(t.Context()))
	get(t, h, "")
	addForeign(t, s, "queue:{new}:ready", "ab 0 0 1")
	require.Contains(t, plain(get(t, h, "?page=queues")), " new 0 1", "a new queue must replace an empty one in the list")
}

func TestScanIsIncrementalAndRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		for _, k := range numbered("k", 10_999) {
			set(t, s, k, "v")
		}
		addForeign(t, s.Select(15), "queue:{q}:ready", "")
		scan, found := keyScan{target: bridge.Target(s), family: protected.Queue}, 0
		step := func() { scan.step(t.Context(), 3000, func(int, []byte) { found++ }) }
		step()
		require.InDelta(t, 3000, scan.examined, 200)
		for range 20 {
			step()
		}
		require.Equal(t, 1, found)
		time.Sleep(9 * time.Second)
		step()
		require.False(t, scan.running)
		time.Sleep(time.Second)
		step()
		require.True(t, scan.running)
	})
}

func TestFailingJobsAreAProblem(t *testing.T) {
	testenv.Sequential(t)
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		h := newHandler(t, s, Options{})
		q := queue.New[int](s, "q", queue.Options{Backoff: func(int) time.Duration { return time.Second }, MaxAttempts: 1e6})
		must(q.Add(t.Context(), 0))
		stop := work(t, q, func(context.Context, queue.Job[int]) error { return context.DeadlineExceeded })
		time.Sleep(time.Minute + time.Second/2)
		require.Regexp(t, `Most attempts in a queue fail. Queue q. .* \d+ failed, 0 succeeded`, plain(get(t, h, "")))
		stop()
		time.Sleep(time.Hour)
		require.NotContains(t, get(t, h, ""), "Most attempts")
	})
}
