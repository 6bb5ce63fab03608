//go:build unix

package main

import (
	"io"
	"net/http"
	"regexp"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// fetch requests url, with the given Host header and password unless they are empty.
func (sh *shell) fetch(url, host, password string) (status int, body string) {
	r, err := http.NewRequestWithContext(sh.Context(), http.MethodGet, url, nil)
	require.NoError(sh, err)
	if r.Host, r.Close = host, true; password != "" {
		r.SetBasicAuth("any", password)
	}
	reply, err := new(http.Transport).RoundTrip(r)
	require.NoError(sh, err)
	defer func() { _ = reply.Body.Close() }()
	text, err := io.ReadAll(reply.Body)
	require.NoError(sh, err)
	return reply.StatusCode, string(text)
}

func TestServeDebugPage(t *testing.T) {
	sh := newShell(t)
	port := sh.freePort()
	url := "http://127.0.0.1:" + port + "/?page=keys"
	s := sh.serve("--logfile log --debug-page :" + port)
	s.do("SET greeting hello")
	_, body := sh.fetch(url, "", "")
	require.Contains(t, body, "debug-page-show")
	require.NotContains(t, body, "greeting")
	status, body := sh.fetch(url, "example.com:"+port, "")
	require.Equal(t, http.StatusForbidden, status)
	require.Contains(t, body, "debug-page-password")
	s.stop(syscall.SIGTERM)
	require.Contains(t, sh.read("log"), "The debug page is at http://127.0.0.1:"+port+"/")

	s = sh.serve("--logfile log --debug-page :" + port + " --debug-page-password s3cret --debug-page-show keys")
	status, _ = sh.fetch(url, "", "")
	require.Equal(t, http.StatusUnauthorized, status)
	_, body = sh.fetch(url, "example.com", "s3cret")
	require.Contains(t, body, "greeting")
	require.NotContains(t, s.stop(syscall.SIGTERM)+sh.read("log"), "s3cret")
}

func TestServeDebugPageManagesQueues(t *testing.T) {
	sh := newShell(t)
	for flags, want := range map[string]string{"": "is read-only", " --debug-page-manage-queues yes": "Resume queue"} {
		addr := "127.0.0.1:" + sh.freePort()
		s := sh.serve("--logfile log --debug-page " + addr + " --debug-page-password s3cret" + flags)
		s.do("SET queue:{mail}:paused 1")
		_, body := sh.fetch("http://"+addr+"/?page=queues", "", "s3cret")
		id := regexp.MustCompile(`id=[0-9a-f]+`).FindString(body)
		_, body = sh.fetch("http://"+addr+"/?page=queue&"+id, "", "s3cret")
		require.Contains(t, body, want)
		s.stop(syscall.SIGTERM)
	}
}

func TestServeRefusesUnsafeDebugPage(t *testing.T) {
	sh := newShell(t)
	for flags, want := range map[string]string{
		"--debug-page 0.0.0.0:8080":     "requires debug-page-password",
		"--debug-page [::]:8080":        "requires debug-page-password",
		"--debug-page example.com:8080": "requires debug-page-password",
		"--debug-page 8080":             "must be an address such as :8080",
		"--debug-page-show everything":  "must be one of keys, no, values",

		"--debug-page :8080 --debug-page-manage-queues yes": "requires debug-page-password",
	} {
		sh.requireOutput(2, "serve --dry-run "+flags, want)
	}
	sh.ok("serve --dry-run --debug-page 0.0.0.0:8080 --debug-page-password s3cret")
}
