package debug

import (
	"errors"
	"fmt"
	"image/color"
	"image/png"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/chromium"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/queue"
)

// browse runs Chromium with args, and returns its output.
func browse(t *testing.T, args ...string) string {
	cmd := chromium.Command(t, args...)
	var log strings.Builder
	cmd.Stderr, cmd.WaitDelay = &log, time.Minute
	out, err := cmd.Output()
	require.NoError(t, err, log.String())
	require.NotContains(t, log.String(), "Content Security Policy",
		"the page must not violate its own Content Security Policy")
	return string(out)
}

var searchText = regexp.MustCompile(`name="q" value="[^"]*"`)

// The flags that select a color scheme.
const (
	lightScheme = "--blink-settings=preferredColorScheme=1"
	darkScheme  = "--blink-settings=preferredColorScheme=0"
)

func TestBrowser(t *testing.T) {
	chromium.Require(t)
	h, queries := hostileStore(t)
	var canaries atomic.Int64
	mux := http.NewServeMux()
	mux.Handle("/debug/", h)
	mux.Handle("/cluster/", clusterHandler(t, statusWith(hostile[0])))
	mux.HandleFunc("/canary", func(http.ResponseWriter, *http.Request) { canaries.Add(1) })
	mux.HandleFunc("/no-policy", func(w http.ResponseWriter, r *http.Request) { // escaping must suffice
		fmt.Fprint(w, request(h, http.MethodGet, r.RequestURI).Body)
	})
	mux.HandleFunc("/unescaped", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "<!doctype html>", hostile[0], hostile[1])
	})
	srv := httptest.NewServer(mux)
	defer srv.Close()

	t.Run("hostile text is inert", func(t *testing.T) {
		require.Contains(t, browse(t, "--dump-dom", srv.URL+"/unescaped"), "<title>injected</title>")
		require.Positive(t, canaries.Swap(0),
			"the unescaped control page must trigger a canary, or the test cannot detect an injection")
		for _, query := range queries {
			dom := browse(t, "--dump-dom", srv.URL+"/no-policy"+query)
			require.Contains(t, dom, "Reside</title>", query)
			dom = searchText.ReplaceAllString(dom, "") // older versions do not escape < in the value of an attribute
			require.NotRegexp(t, injected, dom, query)
			require.Zero(t, canaries.Load(), query)
		}
		for _, path := range []string{"/debug/?page=keys", "/debug/?page=queues", "/debug/" + queries[1], "/cluster/"} {
			dom := browse(t, "--dump-dom", srv.URL+path)
			require.NotRegexp(t, injected, dom, path)
			require.Contains(t, plain(dom), hostile[0], path)
		}
	})
	t.Run("forms", testBrowserForms)
	t.Run("records", testBrowserRecords)
	t.Run("style sheet applies", func(t *testing.T) {
		for scheme, want := range map[string]color.RGBA{
			lightScheme: {0xf5, 0xf6, 0xf8, 0xff}, darkScheme: {0x0f, 0x12, 0x18, 0xff},
		} {
			file := filepath.Join(t.TempDir(), "page.png")
			browse(t, scheme, "--window-size=500,900", "--screenshot="+file, srv.URL+"/debug/")
			image := must(png.Decode(strings.NewReader(string(must(os.ReadFile(file))))))
			require.Equal(t, want, color.RGBAModel.Convert(image.At(2, 400)), "unexpected background color")
		}
	})
}

func testBrowserForms(t *testing.T) {
	s := newStore(t, store.Options{})
	h := newHandler(t, s, manage)
	q := queue.New[string](s, "q", queue.Options{})
	direct := httptest.NewServer(http.StripPrefix("/debug/", h))
	t.Cleanup(direct.Close)
	proxy := httptest.NewServer(http.StripPrefix("/proxy", &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(must(url.Parse(direct.URL))) },
	}))
	t.Cleanup(proxy.Close)
	// This site even has the token, so only the check of the origin can reject its form.
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `<!doctype html><form method="post" action="%s"><input name="token" value="%s">
			<button name="action" value="pause">Send</button></form>`, r.FormValue("to"), h.token)
	}))
	t.Cleanup(other.Close)
	named := func(address, host string) string { return strings.Replace(address, "127.0.0.1", host, 1) }

	for name, base := range map[string]string{
		"loopback":                 direct.URL + "/debug/",
		"without Sec-Fetch-Site":   named(direct.URL, "reside.test") + "/debug/",
		"proxy that rewrites Host": proxy.URL + "/proxy/debug/",
	} {
		t.Run(name, func(t *testing.T) {
			require.NoError(t, s.FlushAll(t.Context()))
			must(q.Add(t.Context(), "failure"))
			bury(t, q, errors.New)
			b := chromium.Start(t)
			b.Resize(360, 800)
			b.Open(strings.Replace(base, "://", "://user:"+manage.Password+"@", 1))
			page := base + queueLink("q")
			b.Open(page)
			require.Equal(t, true, b.Eval("document.documentElement.scrollWidth <= innerWidth"))
			require.Contains(t, b.Submit("Retry"), "The job will run again")
			require.Contains(t, b.Eval("location.href"), base+"?")
			b.Open(page + "&state=ready")
			b.Click("Cancel")
			require.Contains(t, b.Submit("Cancel and delete this job"), "The job was canceled")
			b.Click("Pause queue…")
			require.Contains(t, b.Submit("Pause queue"), "The queue was paused")
			b.Click("Resume queue…")
			require.Contains(t, b.Submit("Resume queue"), "The queue was resumed")

			for _, host := range []string{"127.0.0.1", "reside.test", "other.test"} {
				b.Open(named(other.URL, host) + "/?to=" + url.QueryEscape(page))
				require.Contains(t, b.Submit("Send"), "The form was sent from another origin", host)
			}
			require.Zero(t, must(q.Stats(t.Context())))
		})
	}
}

func testBrowserRecords(t *testing.T) {
	s := newStore(t, store.Options{})
	customers := addCustomers(t, s, 100)
	want := customer{Email: "ada@x", Tags: append([]string{"</textarea>\r\n", strings.Repeat("long ", 100)}, hostile...)}
	require.NoError(t, customers.Set(t.Context(), 7, want))
	srv := httptest.NewServer(newHandler(t, s, manageTables))
	t.Cleanup(srv.Close)

	b := chromium.Start(t)
	b.Resize(360, 800)
	b.Open(strings.Replace(srv.URL, "://", "://user:"+manage.Password+"@", 1))
	const fits = "document.documentElement.scrollWidth <= innerWidth"
	b.Open(srv.URL + "/" + customersLink)
	require.Equal(t, true, b.Eval(fits))
	b.Eval(`document.forms[0].index.value = "4"; document.forms[0].q.value = "ada@x"`)
	require.Contains(t, b.Submit("Search"), "Records 1 to 1 of 1.")
	b.Navigate(func() { b.Eval(`document.querySelector(".records a").click()`) })
	require.Equal(t, true, b.Eval(fits))

	b.Eval(`const area = document.querySelector("textarea"); area.value = area.value.replace('"Age": 0', '"Age": 36')`)
	require.Contains(t, b.Submit("Save record"), "The record was saved")
	b.Click("Remove")
	require.Contains(t, b.Submit("Remove this record"), "The record was removed")
	b.Click("Undo the removal…")
	require.Contains(t, b.Submit("Undo the removal"), "The record was restored")
	want.Age = 36
	require.Equal(t, []customer{want}, must(customers.Values(t.Context(), byEmail.Equal("ada@x"))))
}
