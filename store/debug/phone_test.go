package debug

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/internal/test/chromium"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

// outOfView is an expression for the text of the cells that are not wholly in view, and of the boxes that scroll.
const outOfView = `[...document.querySelectorAll("html, .scroll, td:not(:empty, .share)")].filter(e =>
	!e.checkVisibility() || e.getBoundingClientRect().right > innerWidth || e.scrollWidth > e.clientWidth + 1
).map(e => e.tagName + " " + e.innerText.slice(0, 80))`

// unlabeled is an expression for the numbers that have neither a label nor a visible heading.
const unlabeled = `[...document.querySelectorAll("td.n:not([data-label])")].filter(e =>
	/\d/.test(e.innerText) && !e.closest("table").rows[0].checkVisibility()
).map(e => e.outerHTML)`

const longName = "notifications.transactional-email.europe-west-production"

// busyPages serves pages whose tables have rows with long names. It returns their addresses and their queue.
func busyPages(t *testing.T) (urls []string, q *queue.Queue[string]) {
	ctx := t.Context()
	s := newStore(t, store.Options{})
	h := newHandler(t, s, Options{
		ShowKeys: true, ShowValues: true, ManageQueues: true, ManageTables: true, Unprotected: true,
		SlowThreshold: time.Nanosecond,
	})
	send := connect(t, s)
	send("CONFIG", "SET", "slowlog-log-slower-than", "0")
	send("CLIENT", "SETNAME", longName)
	send("SET", "session:"+longName, strings.Repeat("\xc1\x00", 100), "EX", "3600")
	send("HSET", "hash", longName, strings.Repeat("\xc1\x00", 20), "profile", `{"name":"Ada","roles":["admin"]}`)
	send("ZADD", "scores", "1234567.5", longName)
	cache := must(types.NewCache(s, types.CacheOptions[int, time.Time]{Name: longName}))
	t.Cleanup(func() { _ = cache.Close() })
	customers := addCustomers(t, s, 3)
	require.NoError(t, customers.Set(ctx, 4, customer{Email: longName + "@example.com", Tags: []string{longName}}))

	q = queue.New[string](s, longName, queue.Options{OnError: func(error) {}})
	addDeadLetters(t, q, 100, "send to user.NUM@example.com: connection refused")
	addDeadLetters(t, q, 2, slices.Concat(differentErrors...)[:16]...)
	must(q.AddWith(ctx, longName, queue.JobOptions{
		Delay: time.Hour, UniqueID: longName, Headers: map[string]string{"traceparent": strings.Repeat("4bf92f35", 7)},
	}))
	addForeignSchedule(t, s, "queue:{"+longName+"}:state", longName)
	addForeign(t, s, "queue:{reports}:ready", fmt.Sprintf("ab 0 %d 1", time.Now().UnixMilli()))

	const node = "reside-0.reside-headless.production.svc.cluster.local:7000"
	mux := http.NewServeMux()
	mux.Handle("/", h)
	mux.Handle("/cluster", clusterHandler(t, sharding.Status{
		Self: "a", Cluster: longName,
		Nodes:  []sharding.NodeStatus{{ID: "a", Addr: node, State: "up", Version: "v1.2.3"}},
		Shards: []sharding.ShardStatus{{Leader: "a", Members: []sharding.MemberStatus{{Node: "a", Lag: 9}}}},
	}))
	srv := httptest.NewServer(mux)
	t.Cleanup(srv.Close)
	removed := customerLink(t, h, "4")
	post(h, removed, formOf(t, get(t, h, removed), "Remove this"))
	require.NoError(t, customers.Set(ctx, 5, customer{Email: longName + "@example.com", Tags: []string{longName}}))
	paths := []string{
		queueLink(longName), queueLink(longName) + "&state=delayed", "cluster", customersLink, customerLink(t, h, "5"),
		linkTo("session:" + longName), linkTo("hash"), linkTo("scores"), "?page=" + removalsPage,
	}
	for _, tab := range tabs {
		paths = append(paths, "?page="+tab.Name)
	}
	for _, path := range paths {
		urls = append(urls, srv.URL+"/"+path)
	}
	return urls, q
}

func TestBrowserPhone(t *testing.T) {
	chromium.Require(t)
	urls, q := busyPages(t)
	b := chromium.Start(t)
	b.Resize(360, 800)
	for _, url := range urls {
		b.Open(url)
		require.Empty(t, b.Eval(outOfView), url)
		require.Empty(t, b.Eval(unlabeled), url)
	}

	b.Open(urls[0])
	require.Contains(t, b.Eval(`document.querySelector("tr:has(form)").innerText`), "connection refused")
	b.Click("Retry all 100 with this error")
	require.Contains(t, b.Submit("Retry 100 dead letters"), "Dead letters retried: 100.")
	require.Equal(t, int64(32), must(q.Stats(t.Context())).Dead)
}

// firstTarget is a function that returns the element that a click on the first selected control of a form reaches. It
// restarts any animation, which could hide the control from the mouse at first.
const firstTarget = `(selector => {
	document.getAnimations().forEach(a => { a.pause(); a.currentTime = 0 })
	const box = document.querySelector("form " + selector).getBoundingClientRect()
	return document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2).tagName
})`

func TestBrowserSecondClickOnTheNextPageOnlyAsks(t *testing.T) {
	chromium.Require(t)
	urls, q := busyPages(t)
	b := chromium.Start(t)
	b.Open(urls[0])
	require.Equal(t, "BUTTON", b.Eval(firstTarget+`("> button")`))
	require.Contains(t, b.Submit("Pause queue"), "The queue was paused")
	require.Equal(t, "SUMMARY", b.Eval(firstTarget+`("> details")`))
	b.Click("Resume queue…")
	require.True(t, must(q.Stats(t.Context())).Paused)
	require.Equal(t, "BUTTON", b.Eval(firstTarget+`("button")`), "the confirmation must accept a click at once")
	require.Contains(t, b.Submit("Resume queue"), "The queue was resumed")
}
