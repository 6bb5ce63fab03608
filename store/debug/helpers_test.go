package debug

import (
	"bufio"
	"fmt"
	"html"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

var showAll = Options{ShowKeys: true, ShowValues: true}

func newStore(t testing.TB, o store.Options) *store.Store {
	s := store.New(o)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// openStore returns a persistent store with the backends in d.
func openStore(t testing.TB, d store.Durability) *store.Store {
	s, err := store.Open(t.TempDir(), store.Options{Durability: d})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func newHandler(t testing.TB, s *store.Store, o Options) *Handler {
	h := NewHandler(s, o)
	t.Cleanup(func() { _ = h.Close() })
	return h
}

// must returns v, and panics if err is not nil.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func set(t testing.TB, db store.DB, key, value string) {
	if err := types.NewString[string](db, key).Set(t.Context(), value); err != nil {
		t.Fatal(err)
	}
}

func request(h http.Handler, method, target string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	r := httptest.NewRequest(method, target, nil)
	r.Host = "localhost"
	r.RemoteAddr = "127.0.0.1:1"
	h.ServeHTTP(w, r)
	return w
}

// get returns the HTML of the page with the given query, which must have status 200.
func get(t testing.TB, h http.Handler, query string) string {
	t.Helper()
	w := request(h, http.MethodGet, "/"+query)
	require.Equal(t, http.StatusOK, w.Code, "%s: %s", query, plain(w.Body.String()))
	return w.Body.String()
}

var (
	inlineTags = regexp.MustCompile(`</?(bdi|mark|var)[^>]*>`)
	otherTags  = regexp.MustCompile(`<[^>]*>`)
	nextLink   = regexp.MustCompile(`rel="next" href="([^"]*)"`)
)

// plain returns the text of a page, with single spaces between its words.
func plain(page string) string {
	// The style sheet is most of a page, and a regular expression would take long to match it.
	if head, rest, ok := strings.Cut(page, "<style>"); ok {
		_, body, _ := strings.Cut(rest, "</style>")
		page = head + " " + body
	}
	page = otherTags.ReplaceAllString(inlineTags.ReplaceAllString(page, ""), " ")
	return strings.Join(strings.Fields(html.UnescapeString(page)), " ")
}

// allPages returns the text of the page with the given query and of the pages that follow it.
func allPages(t *testing.T, h http.Handler, query string) (pages []string) {
	for {
		page := get(t, h, query)
		pages = append(pages, plain(page))
		next := nextLink.FindStringSubmatch(page)
		if next == nil {
			return pages
		}
		query = html.UnescapeString(next[1])
		require.Less(t, len(pages), 1000, "pagination must end")
	}
}

// linkTo returns the query of the page of a key in database 0.
func linkTo(key string) string { return keyLink(0, engine.HashString(key)) }

// connect starts a RESP server for s and connects to it. send runs a command whose reply is one line, and returns it.
func connect(t *testing.T, s *store.Store) (send func(args ...string) string) {
	srv := resp.NewServer(s, resp.Options{})
	client, served := net.Pipe()
	go srv.ServeConn(served)
	t.Cleanup(func() { _, _ = client.Close(), srv.Close() })
	replies := bufio.NewReader(client)
	return func(args ...string) string {
		command := fmt.Appendf(nil, "*%d\r\n", len(args))
		for _, a := range args {
			command = fmt.Appendf(command, "$%d\r\n%s\r\n", len(a), a)
		}
		must(client.Write(command))
		reply := strings.TrimSpace(must(replies.ReadString('\n')))
		require.NotRegexp(t, "^-", reply)
		return reply
	}
}
