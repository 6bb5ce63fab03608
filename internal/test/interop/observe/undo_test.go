package observe

import (
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/clustertest"
	"github.com/residedb/reside/store/debug"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

type account struct{ Email string }

// A fixture is a debug page that manages an empty queue and a table with one record.
type fixture struct {
	handler  http.Handler
	accounts *table.Table[int, account]
	queue    *queue.Queue[int]
	record   string // the query of the record's page
}

func newFixture(t *testing.T, s *store.Store) *fixture {
	h := debug.NewHandler(s, debug.Options{
		Unprotected: true, ShowKeys: true, ShowValues: true, ManageTables: true, ManageQueues: true,
	})
	t.Cleanup(func() { _ = h.Close() })
	byEmail := table.NewIndex("email", func(a account) string { return a.Email }).Unique()
	accounts, err := table.Open[int, account](t.Context(), s, "accounts", byEmail)
	require.NoError(t, err)
	require.NoError(t, accounts.Set(t.Context(), 1, account{"ada@x"}))

	f := &fixture{handler: h, accounts: accounts}
	f.queue = queue.New[int](s, "q", queue.Options{MaxAttempts: 1, OnError: func(error) {}})
	f.record = f.find(t, f.find(t, "?page=tables", `href="(\?page=table&[^"]*)"`), `href="(\?page=record[^"]*)"`)
	return f
}

func (f *fixture) get(query string) string {
	w := httptest.NewRecorder()
	f.handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/"+query, nil))
	return w.Body.String()
}

// find returns the first group of pattern in the page with the given query.
func (f *fixture) find(t *testing.T, query, pattern string) string {
	t.Helper()
	page := html.UnescapeString(f.get(query))
	m := regexp.MustCompile(pattern).FindStringSubmatch(page)
	require.NotNil(t, m, "expected %s in: %s", pattern, page)
	return m[1]
}

// awaitAccounts waits until the table has the given records. A node's copy may be behind.
func (f *fixture) awaitAccounts(t *testing.T, want ...account) {
	t.Helper()
	eventually(t, func() bool {
		got, err := f.accounts.Values(t.Context(), f.accounts.ByKey())
		return err == nil && slices.Equal(got, want)
	})
}

var hiddenField = regexp.MustCompile(`type="hidden" name="(\w+)" value="([^"]*)"`)

// form returns the hidden fields of the form with the given button on the record's page.
func (f *fixture) form(t *testing.T, button string) url.Values {
	t.Helper()
	before, _, found := strings.Cut(f.get(f.record), ">"+button)
	require.True(t, found, "expected the button %s", button)
	fields := url.Values{}
	for _, m := range hiddenField.FindAllStringSubmatch(before[strings.LastIndex(before, "<form"):], -1) {
		fields.Set(m[1], html.UnescapeString(m[2]))
	}
	return fields
}

// submit posts a form of the record, and returns the next page without its style sheet.
func (f *fixture) submit(t *testing.T, fields url.Values) string {
	t.Helper()
	r := httptest.NewRequest(http.MethodPost, "/"+f.record, strings.NewReader(fields.Encode()))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	w := httptest.NewRecorder()
	f.handler.ServeHTTP(w, r)
	require.Equal(t, http.StatusSeeOther, w.Code, w.Body.String())
	_, page, _ := strings.Cut(f.get(w.Header().Get("Location")), "<main")
	return page
}

func TestUndoInFullRemoteStore(t *testing.T) {
	const limit = 2 << 20
	check := func(t *testing.T, s *store.Store) {
		f := newFixture(t, s)
		ballast := strings.Repeat("x", limit/8)
		var err error
		for i := 0; err == nil && i < 100; i++ {
			err = types.NewString[string](s, fmt.Sprint(i)).Set(t.Context(), ballast)
		}
		require.ErrorIs(t, err, store.ErrNoMemory)
		require.Contains(t, f.submit(t, f.form(t, "Remove this")), "The record was removed.")
		require.ErrorIs(t, f.accounts.Set(t.Context(), 2, account{}), store.ErrNoMemory)
		require.Contains(t, f.submit(t, f.form(t, "Undo")), "The record was restored.")
	}
	t.Run("redis", func(t *testing.T) {
		b := backend.Redis(t)
		client := redis.NewClient(&redis.Options{Addr: b.Addrs[0]})
		defer func() { _ = client.Close() }()
		require.NoError(t, client.ConfigSet(t.Context(), "maxmemory", fmt.Sprint(limit)).Err())
		check(t, b.Open(t))
	})
	t.Run("node", func(t *testing.T) {
		c := clustertest.Start(t, 3, func(_ int, o *cluster.Options) { o.MaxMemory = limit })
		check(t, c.Node((c.Leader("")+1)%3).Store())
	})
}

func TestRecordFormWithLostReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := redistest.New(t, redistest.Options{})
		f := newFixture(t, connect(t, fake, remote.Options{}))
		f.submit(t, f.form(t, "Remove this"))
		f.submit(t, f.form(t, "Undo")) // the server now has all scripts

		// loseReply sends a form twice. The nth script of its action writes; those before it only read.
		loseReply := func(fields url.Values, n int) string {
			rule := fake.Fault(redistest.Fault{Command: "evalsha", Nth: n, Cut: redistest.CutAfter})
			defer rule.Remove()
			f.submit(t, fields)
			page := f.submit(t, fields)
			require.Contains(t, page, "It may have taken effect")
			return page
		}
		require.Contains(t, loseReply(f.form(t, "Remove this"), 2), "The store has not confirmed its removal.")
		f.awaitAccounts(t)
		require.NotContains(t, loseReply(f.form(t, "Undo"), 1), "The removed record")
		save := f.form(t, "Save")
		save.Set("value", `{"Email":"new@x"}`)
		require.Contains(t, loseReply(save, 2), "Your text, which may have been saved")
		f.awaitAccounts(t, account{"new@x"})
	})
}
