package observe

import (
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster/clustertest"
	"github.com/residedb/reside/store/debug"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// checkCorrection fills a table through writer. It checks that the page of viewer finds it, and corrects a record once
// viewer has opened it too.
func checkCorrection(t *testing.T, writer, viewer *store.Store) {
	type account struct{ Email string }
	byEmail := table.NewIndex("email", func(a account) string { return a.Email }).Unique()
	accounts, err := table.Open[int, account](t.Context(), writer, "accounts", byEmail)
	require.NoError(t, err)
	var rows []types.Pair[int, account]
	for id := range 60 {
		rows = append(rows, types.Pair[int, account]{Key: id, Value: account{strings.Repeat("a", id/10) + "@" + string(rune('0'+id%10))}})
	}
	require.NoError(t, accounts.InsertMany(t.Context(), rows...))

	h := debug.NewHandler(viewer, debug.Options{Password: "sesame", ShowKeys: true, ShowValues: true, ManageTables: true})
	t.Cleanup(func() { _ = h.Close() })
	send := func(method, query, body string) *httptest.ResponseRecorder {
		r := httptest.NewRequest(method, "/"+query, strings.NewReader(body))
		r.SetBasicAuth("", "sesame")
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		return w
	}
	find := func(query, pattern string) string {
		page := html.UnescapeString(send(http.MethodGet, query, "").Body.String())
		m := regexp.MustCompile(pattern).FindStringSubmatch(page)
		require.NotNil(t, m, "expected %s in: %s", pattern, page)
		return m[1]
	}

	records := find("?page=tables", `href="(\?page=table&[^"]*)"`)
	require.Equal(t, "51 to 60 of 60", find(find(records, `rel="next" href="([^"]*)"`), `Records (\d+ to \d+ of \d+)`))
	record := find(records+"&index=4&q=aa@7", `href="(\?page=record[^"]*)"><bdi dir="ltr">27<`)

	_, err = table.Open[int, account](t.Context(), viewer, "accounts", byEmail)
	require.NoError(t, err)
	form := url.Values{"action": {"save"}, "value": {`{"Email":"new@x"}`}}
	for _, name := range []string{"token", "digest"} {
		form.Set(name, find(record, `name="`+name+`" value="(\w+)"`))
	}
	result := send(http.MethodPost, record, form.Encode()).Header().Get("Location")
	require.Equal(t, "The record was saved.", find(result, `role="status">\s*<strong>([^<]*)`))
	row, _, err := accounts.First(t.Context(), byEmail.Equal("new@x"))
	require.NoError(t, err)
	require.Equal(t, 27, row.Key)
}

func TestPageCorrectsRecordOfAnotherProcess(t *testing.T) {
	backend.Each(t, func(t *testing.T, b backend.Backend) { checkCorrection(t, b.Open(t), b.Open(t)) })
	t.Run("node", func(t *testing.T) {
		c := clustertest.Start(t, 3, nil)
		checkCorrection(t, c.Node(0).Store(), c.Node(1).Local())
	})
}
