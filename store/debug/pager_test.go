package debug

import (
	"html"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

var previousLink = regexp.MustCompile(`rel="prev" href="([^"]*)"`)

// walk follows the links that match a pattern from the page with the given query. It returns the elements of each page,
// and the query of the last one.
func walk(t *testing.T, h http.Handler, query string, link *regexp.Regexp) (pages [][]string, last string) {
	for {
		page := get(t, h, query)
		pages = append(pages, matches(`element\d+`, []string{page}))
		m := link.FindStringSubmatch(page)
		if m == nil {
			return pages, query
		}
		query = html.UnescapeString(m[1])
		require.Less(t, len(pages), 1000, "pagination must end")
	}
}

func TestListsPageBackward(t *testing.T) {
	testenv.Sequential(t)
	ctx := t.Context()
	s := newStore(t, store.Options{})
	h := newHandler(t, s, showAll)
	send := connect(t, s)
	elements := numbered("element", 4*elementsPerPage+7)
	q := queue.New[string](s, "q", queue.Options{})
	var document []string
	for i, e := range elements {
		must(types.NewList[string](s, "list").PushBack(ctx, e))
		must(types.NewSet[string](s, "set").Add(ctx, e))
		must(types.NewZSet[string](s, "zset").Add(ctx, e, float64(i)))
		must(types.NewHash[string, string](s, "hash").Set(ctx, e, strings.Repeat("v", 100)))
		must(types.NewStream[string](s, "stream").Add(ctx, e))
		must(q.Add(ctx, e))
		set(t, s.Select(1), e, "v")
		document = append(document, e+strings.Repeat(" ", 400))

		// The number of fields limits a page of this stream, not the number of entries.
		const add = "redis.call('XADD', KEYS[1], '*', unpack(ARGV)) return 1" // its reply is one line
		send(append([]string{"EVAL", add, "1", "wide", "f", e}, numbered("f", 40)...)...)
	}
	require.NoError(t, types.NewDocument[[]string](s, "json").Set(ctx, document))

	withLast := []string{linkTo("list"), linkTo("zset"), linkTo("stream"), linkTo("wide"), linkTo("json")}
	for _, query := range append(withLast, linkTo("set"), linkTo("hash"), "?page=keys&db=1", queueLink("q")) {
		forward, last := walk(t, h, query, nextLink)
		require.Greater(t, len(forward), 2, query)
		backward, _ := walk(t, h, last, previousLink)
		slices.Reverse(backward)
		require.Equal(t, forward, backward, query)
	}
	for _, query := range withLast {
		backward, _ := walk(t, h, linkIn(t, get(t, h, query), "Last page"), previousLink)
		slices.Reverse(backward)
		require.Subset(t, slices.Concat(backward...), elements, query)
		require.Contains(t, backward[len(backward)-1], elements[len(elements)-1], query)
	}

	beyond := get(t, h, linkTo("list")+"&from=1000")
	require.Contains(t, get(t, h, linkIn(t, beyond, "Previous page")), elements[len(elements)-1])
}

func TestTrailIsBounded(t *testing.T) {
	link := func(cursor uint64) string { return "cursor=" + strconv.FormatUint(cursor, 10) }
	var current trail
	for cursor := range uint64(2 * maxTrail) {
		current = must(parseTrail(must(url.ParseQuery(current.pager(cursor, cursor+1, link).Next))))
	}
	require.Len(t, current, maxTrail)
	require.EqualValues(t, 2*maxTrail-1, current[maxTrail-1])
	for _, invalid := range []string{"", "-1", strings.Repeat("1.", maxTrail) + "1"} {
		_, err := parseTrail(url.Values{"trail": {invalid}})
		require.Error(t, err, invalid)
	}
}
