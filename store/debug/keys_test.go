package debug

import (
	"context"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

// numbered returns the names prefix0 to prefix(n-1).
func numbered(prefix string, n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = prefix + strconv.Itoa(i)
	}
	return names
}

// matches returns all matches of a regular expression in the pages.
func matches(pattern string, pages []string) []string {
	return regexp.MustCompile(pattern).FindAllString(strings.Join(pages, " "), -1)
}

func TestPagesListEachKeyOnce(t *testing.T) {
	testenv.Sequential(t)
	s := newStore(t, store.Options{})
	keys := numbered("user:", 1050)
	for _, k := range keys {
		set(t, s, k, "v")
	}
	must(types.NewSet[string](s, "user:7000").Add(t.Context(), "1"))
	set(t, s.Select(2), "user:8000", "v")
	h := newHandler(t, s, showAll)
	require.Len(t, allPages(t, h, "?page=keys"), 11)
	for query, want := range map[string][]string{
		"&type=string": keys, "&type=set": {"user:7000"}, "&db=2": {"user:8000"},
		"&q=er:999": {"user:999"}, "&q=user:%3F": keys[:10], "&q=*:[1-3]": keys[1:4], "&q=none": nil,
	} {
		require.ElementsMatch(t, want, matches(`user:\d+`, allPages(t, h, "?page=keys"+query)), query)
	}
	require.Contains(t, get(t, newHandler(t, s.Select(2), showAll), "?page=keys"), "user:8000")
}

func TestExactMatchComesFirst(t *testing.T) {
	testenv.Sequential(t)
	s := newStore(t, store.Options{})
	long := strings.Repeat("[x]", maxSearchedKey)
	for _, k := range append(numbered("a:user:7", 2000), "user:7", long) {
		set(t, s, k, "v")
	}
	h := newHandler(t, s, showAll)
	pages := allPages(t, h, "?page=keys&q=user:7")
	require.Contains(t, pages[0], "TTL user:7 string")
	require.Len(t, matches(` user:7 `, pages), 1)
	require.Len(t, matches(`a:user:7\d+`, pages), 2000)
	require.Contains(t, get(t, h, "?page=keys&q=user:7&type=set"), "Keys shown: 0.")
	require.Contains(t, get(t, h, "?page=keys&q="+url.QueryEscape(long)), "Keys shown: 1.")
}

func TestSearchStopsAtItsBudget(t *testing.T) {
	s := newStore(t, store.Options{})
	for _, k := range numbered("k", 5000) {
		set(t, s, k, "v")
	}
	v := keysView{Search: "none"}
	next := must(v.search(t.Context(), bridge.Engine(s), 0, 1000*keyCost))
	require.True(t, v.Exhausted)
	require.InDelta(t, 1000, v.Examined, 300)
	require.Zero(t, must(v.search(t.Context(), bridge.Engine(s), next, searchBudget)))
	require.EqualValues(t, 5000, v.Examined)
}

func TestPagesListEachElementOnce(t *testing.T) {
	testenv.Sequential(t)
	ctx, s := t.Context(), newStore(t, store.Options{})
	h := newHandler(t, s, showAll)
	for _, n := range []int{1, elementsPerPage, 700} {
		require.NoError(t, s.FlushAll(ctx))
		want := numbered("element", n)
		for i, e := range want {
			must(types.NewList[string](s, "list").PushBack(ctx, e))
			must(types.NewSet[string](s, "set").Add(ctx, e))
			must(types.NewZSet[string](s, "zset").Add(ctx, e, float64(i)))
			must(types.NewHash[string, string](s, "hash").Set(ctx, strconv.Itoa(i), e))
			must(types.NewStream[string](s, "stream").Add(ctx, e))
		}
		for _, key := range []string{"list", "set", "zset", "hash", "stream"} {
			pages := allPages(t, h, linkTo(key))
			require.ElementsMatch(t, want, matches(`element\d+`, pages), key)
			require.Equal(t, n > elementsPerPage, len(pages) > 1, key)
		}
	}
}

func TestShowsTTLsAndHidesExpiredData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, s := t.Context(), newStore(t, store.Options{})
		h := newHandler(t, s, showAll)
		hash := types.NewHash[string, string](s, "hash")
		must(hash.Set(ctx, "brief", "v"))
		must(hash.Set(ctx, "lasting", "v"))
		must(hash.ExpireFields(ctx, time.Second, 0, "brief"))
		must(hash.ExpireFields(ctx, time.Hour, 0, "lasting"))
		require.NoError(t, types.NewString[string](s, "brief").SetFor(ctx, "1", time.Second))
		must(hash.Expire(ctx, 50*time.Hour))
		require.Regexp(t, "brief string .* 1 s hash hash .* 2 d 2 h", plain(get(t, h, "?page=keys")))

		defer bridge.Engine(s).PauseExpiry()()
		time.Sleep(time.Minute)
		require.Contains(t, plain(get(t, h, linkTo("hash"))), "lasting v 59 min 0 s")
		require.NotContains(t, get(t, h, linkTo("hash"))+get(t, h, "?page=keys")+get(t, h, "?page=memory"), "brief")
		require.Equal(t, http.StatusNotFound, request(h, http.MethodGet, "/"+linkTo("brief")).Code)
		require.EqualValues(t, 2, bridge.Engine(s).Len(0))
	})
}

func TestBrowsingIsNotAnAccess(t *testing.T) {
	for _, policy := range []store.Policy{store.AllKeysLRU, store.AllKeysLFU} {
		synctest.Test(t, func(t *testing.T) {
			ctx, s := t.Context(), newStore(t, store.Options{MaxMemory: 1 << 30, Eviction: policy})
			h := newHandler(t, s, showAll)
			set(t, s, "string", "v")
			must(types.NewHash[string, int](s, "hash").Set(ctx, "1", 1))
			time.Sleep(10 * time.Second)
			usage := func() (all []int64) {
				for _, key := range []string{"string", "hash"} {
					idle, _, _ := s.IdleTime(ctx, key)
					frequency, _, _ := s.Frequency(ctx, key)
					all = append(all, int64(idle), int64(frequency))
				}
				return all
			}
			before, stats, calls := usage(), s.Stats(), h.observer.Calls()
			queries := []string{"", "?page=memory", "?page=keys", linkTo("string"), linkTo("hash"), linkTo("x")}
			for _, query := range queries {
				request(h, http.MethodGet, "/"+query)
			}
			require.Equal(t, stats, s.Stats())
			require.Equal(t, calls, h.observer.Calls())
			require.Equal(t, before, usage())
		})
	}
}

func TestDoesNotWaitForOrExposeTransaction(t *testing.T) {
	s := newStore(t, store.Options{})
	h := newHandler(t, s, showAll)
	set(t, s, "other", "v")
	require.NoError(t, s.Update(t.Context(), func(_ context.Context, tx *store.Tx) error {
		set(t, tx, "uncommitted", "v")
		get(t, h, "")
		for _, query := range []string{"?page=keys", "?page=memory"} {
			page := get(t, h, query)
			require.Contains(t, page, "were skipped")
			require.Contains(t, page, ">other<")
			require.NotContains(t, page, "uncommitted")
		}
		require.Contains(t, request(h, http.MethodGet, "/"+linkTo("uncommitted")).Body.String(), "The key is locked")
		return nil
	}, "uncommitted"))
}

func TestHugeKeysAndValuesAreClipped(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	ctx, s := t.Context(), newStore(t, store.Options{})
	h := newHandler(t, s, showAll)
	huge := strings.Repeat("<\x01", 1<<19)
	set(t, s, huge, huge)
	for range 2 * elementsPerPage {
		must(types.NewList[string](s, "list").PushBack(ctx, huge[:2*maxElement]))
	}
	wide := []string{"XADD", "stream", "1-1"}
	for _, field := range numbered("field", 1000) {
		wide = append(wide, field, "v")
	}
	connect(t, s)(wide...)
	require.Contains(t, get(t, h, linkTo("stream")), "do not fit on this page: 968.")
	require.Contains(t, get(t, h, linkTo(huge)), "960 KiB more")
	for _, query := range []string{"?page=keys", "?page=memory", linkTo(huge), linkTo("list")} {
		require.Less(t, len(get(t, h, query)), 2<<20, query)
	}
}

// hostile holds keys and values that would run a script or load an image if they were not escaped.
var hostile = []string{
	`<script>document.title="injected"</script>`,
	`"><img src="/canary">`,
	`</bdi></a></td></table><iframe src="/canary"></iframe>:`,
	`{"a":"</div><svg onload=\"fetch('/canary')\">"}`,
	"\x81\xa1a\xb3<img src=\"/canary\">",
	"invoice\u202efdp.exe\x00\x1b[2J\u200b\u3164\xff",
	"{{.}}'`&amp;",
	"",
}

// hostileStore returns a handler that shows each hostile string in every place, and the queries of those pages.
func hostileStore(t *testing.T) (h *Handler, queries []string) {
	ctx, s := t.Context(), newStore(t, store.Options{})
	h = newHandler(t, s, Options{ShowKeys: true, ShowValues: true, SlowThreshold: time.Nanosecond})
	send := connect(t, s)
	send("CONFIG", "SET", "slowlog-log-slower-than", "0")
	send("CLIENT", "SETNAME", "<img/src=/canary>")
	for _, text := range hostile {
		send("SET", text, text)
		must(s.Exists(ctx, text))
		must(types.NewHash[string, string](s, "hash").Set(ctx, text, text))
	}
	for i, text := range hostile {
		packed := must(msgpack.AppendValue(nil, [][]byte{[]byte(text)}, msgpack.Store))
		must(types.NewHash[string, string](s, "hash").Set(ctx, strconv.Itoa(i), string(packed)))
	}
	q := queue.New[string](s, hostile[0], queue.Options{Prefix: hostile[1]})
	for _, text := range hostile {
		must(q.AddWith(ctx, text, queue.JobOptions{UniqueID: text, Headers: map[string]string{text: text}}))
	}
	bury(t, q, errors.New)
	addForeign(t, s, hostile[1]+"queue:{"+hostile[0]+"}:ready", hostile[0])
	addForeignSchedule(t, s, hostile[1]+"queue:{"+hostile[0]+"}:state", hostile[0])
	index := table.NewIndex(hostile[0], func(m map[string]string) string { return m[hostile[1]] })
	records := must(table.OpenWith[string](ctx, s, hostile[0], table.Options[map[string]string]{Prefix: hostile[1]}, index))
	for _, text := range hostile {
		require.NoError(t, records.Set(ctx, text, map[string]string{text: text}))
	}
	rows := tableLink(0, []byte(records.Keys()[0]))
	record := html.UnescapeString(regexp.MustCompile(`\?page=record[^"]*`).FindString(get(t, h, rows)))
	jobs := (&queueState{name: handles.QueueName{Prefix: hostile[1], Name: hostile[0]}}).link()
	return h, []string{
		"?page=queues", jobs, jobs + "&state=ready", jobs + "&q=" + url.QueryEscape(hostile[1]),
		"?page=overview", "?page=memory", "?page=slow", "?page=clients", "?page=keys", linkTo("hash"),
		linkTo(hostile[0]), "?page=keys&q=" + url.QueryEscape(hostile[1]),
		"?page=tables", rows, rows + "&q=" + url.QueryEscape(hostile[1]), record,
	}
}

var injected = regexp.MustCompile("<(script|img|iframe|svg onload)|[\u202e\x00\x1b\u200b\u3164]")

func TestEscapesKeysAndValues(t *testing.T) {
	h, queries := hostileStore(t)
	for _, query := range queries {
		require.NotRegexp(t, injected, get(t, h, query), query)
	}
	require.Contains(t, get(t, h, "?page=keys"), `invoice<mark>\u202e</mark>fdp.exe<mark>\x00\x1b</mark>[2J`)
}

func TestMemoryOfSmallStoreIsExact(t *testing.T) {
	ctx, s := t.Context(), newStore(t, store.Options{})
	for _, id := range numbered("", 20) {
		set(t, s, "app:session:"+id, "v")
		set(t, s.Select(1), "app:token:"+id, "v")
		must(types.NewSet[string](s, "user:"+id+":roles").Add(ctx, "1"))
	}
	set(t, s, "big", strings.Repeat("v", 1<<16))
	v := must(newHandler(t, s, showAll).memory(ctx))
	require.True(t, v.Exact)
	keys, sum := map[string]int64{}, int64(0)
	for _, g := range v.Prefixes {
		keys[g.Label], sum = g.Keys, sum+g.Bytes
	}
	require.Equal(t, map[string]int64{"app:session:": 20, "app:token:": 20, "user:": 20, "no prefix": 1}, keys)
	require.Equal(t, s.Stats().Memory, sum)
	require.Len(t, v.Biggest, maxBiggest)
	require.Equal(t, "big", string(v.Biggest[0].name.head))
}

func TestMemoryOfLargeStoreIsSampled(t *testing.T) {
	testenv.Sequential(t)
	ctx, s := t.Context(), newStore(t, store.Options{})
	n := testenv.Long(1_000_000, 3*sampleSize)
	for i, id := range numbered("", n) {
		set(t, s, []string{"a:", "b:", "b:"}[i%3]+id, "v")
	}
	must(types.NewList[string](s, "needle").PushBack(ctx, numbered("", 1000)...))
	large := s.Stats().Memory
	for i, key := range numbered("", 200) {
		must(types.NewList[string](s.Select(1), key).PushBack(ctx, numbered("", i+1)...))
	}
	h := newHandler(t, s, showAll)
	v := must(h.memory(ctx))
	require.Equal(t, s.Stats().Memory-large, v.Databases[1].Bytes,
		"the memory of a small database must be exact, not sampled")
	require.False(t, v.Exact)
	require.LessOrEqual(t, v.Sampled, int64(sampleSize+201))
	require.InEpsilon(t, 2*n/3, v.Prefixes[0].Keys, 0.05)
	require.InEpsilon(t, n/3, v.Prefixes[1].Keys, 0.05)
	require.Equal(t, "needle", string(v.Biggest[0].name.head))
	require.Contains(t, get(t, h, "?page=memory"), "estimates")
}

func TestMemoryIncludesBigKeysAmongManyCollections(t *testing.T) {
	testenv.Sequential(t)
	ctx, s := t.Context(), newStore(t, store.Options{})
	for _, key := range numbered("small:", 3*sampleSize) {
		must(types.NewSet[string](s, key).Add(ctx, "1"))
	}
	for _, key := range numbered("report:", 10) {
		set(t, s, key, strings.Repeat("v", 4<<20))
	}
	v := must(newHandler(t, s, showAll).memory(ctx))
	require.Equal(t, "report:", v.Prefixes[0].Label)
	require.EqualValues(t, 10, v.Prefixes[0].Keys)
	require.InEpsilon(t, s.Stats().Memory, v.Databases[0].Bytes, 0.02)
	require.Contains(t, string(v.Biggest[9].name.head), "report:")
}

func TestSearchMatchesPatternCharactersLiterallyToo(t *testing.T) {
	s := newStore(t, store.Options{})
	set(t, s, "odd[1]*", "v")
	require.Contains(t, plain(get(t, newHandler(t, s, showAll), "?page=keys&q=odd%5B1%5D")), "odd[1]*")
}

func TestPagesDuringWrites(t *testing.T) {
	s := newStore(t, store.Options{})
	h := newHandler(t, s, Options{ShowKeys: true, ShowValues: true, SlowThreshold: time.Microsecond})
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			for _, call := range typedCalls(context.WithoutCancel(ctx), s) {
				call()
			}
		}
	})
	defer wg.Wait()
	defer cancel()
	for range testenv.Short(20, 3) {
		for _, page := range []string{"overview", "memory", "slow", "keys"} {
			get(t, h, "?page="+page)
		}
		for _, key := range []string{"string", "hash", "list", "set", "zset"} {
			require.NotEqual(t, http.StatusInternalServerError, request(h, http.MethodGet, "/"+linkTo(key)).Code)
		}
	}
}

// BenchmarkPages loads the pages of a store with a million keys.
func BenchmarkPages(b *testing.B) {
	s := newStore(b, store.Options{})
	for i := range 1_000_000 {
		if key := fmt.Sprintf("prefix%d:%d", i%10, i); i%10 == 0 {
			must(types.NewHash[string, int](s, key).Set(b.Context(), "1", 1))
		} else {
			set(b, s, key, "value")
		}
	}
	h := newHandler(b, s, showAll)
	for _, page := range []string{"overview", "memory", "keys", "keys&q=none"} {
		b.Run("page="+page, func(b *testing.B) {
			for b.Loop() {
				request(h, http.MethodGet, "/?page="+page)
			}
		})
	}
}
