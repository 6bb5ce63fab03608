package debug

import (
	"context"
	"flag"
	"fmt"
	"image/color"
	"image/png"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var chromium = flag.String("chromium", "", "the Chromium `program` with which to run TestBrowser")

// browse runs headless Chromium with args, and returns its output. The browser can reach only the loopback address.
func browse(t *testing.T, args ...string) string {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	profile := must(os.MkdirTemp("", "reside-chromium")) //nolint:usetesting // child processes may still write to it
	defer func() { _ = os.RemoveAll(profile) }()
	cmd := exec.CommandContext(ctx, *chromium, append([]string{
		"--headless", "--disable-gpu", "--disable-dev-shm-usage", "--hide-scrollbars", "--user-data-dir=" + profile,
		"--no-sandbox", // the sandbox refuses to run as root, as in a container
		"--disable-background-networking", "--disable-component-update", "--no-first-run", "--no-proxy-server",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--enable-logging=stderr",
	}, args...)...)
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
	if *chromium == "" {
		t.Skip("needs the flag -chromium; see .ci/run -full browser")
	}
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
