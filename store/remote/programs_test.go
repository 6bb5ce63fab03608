package remote_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/remote"
)

// TestExamplesRunWithRemoteConstructor checks that the README's first program and two examples run on a cluster
// when only their constructor is changed.
func TestExamplesRunWithRemoteConstructor(t *testing.T) {
	testenv.SkipShort(t, "runs the go command, which builds in the usual way")
	t.Parallel()
	addr := oracle.StartCluster(t, "", 3, 0).Addrs[0]
	s := open(t, remote.Options{}, addr)
	output := func(program string) string { return string(must(exec.Command(program).Output())) }

	first := filepath.Join(t.TempDir(), "main.go")
	text := regexp.MustCompile("(?s)```go\n(.*?)```").FindSubmatch(must(os.ReadFile("../../README.md")))[1]
	require.NoError(t, os.WriteFile(first, text, 0o600))
	program := build(t, first, remoteOverlay(t, first, addr))
	require.Equal(t, "<nil>\n2 <nil>\n1 <nil>\n10 <nil>\ntrue <nil>\n{Ada} true <nil>\n", output(program))
	require.Equal(t, "<nil>\n4 <nil>\n0 <nil>\n20 <nil>\nfalse <nil>\n{Ada} true <nil>\n", output(program))

	const quickstart, cache = "../../examples/quickstart", "../../examples/cache"
	require.Equal(t, output(build(t, quickstart, "-overlay=")), output(build(t, quickstart, remoteOverlay(t, quickstart+"/main.go", addr))))

	server := exec.Command(build(t, cache, remoteOverlay(t, cache+"/main.go", addr)), "-addr", "127.0.0.1:0")
	args := bufio.NewScanner(must(server.StdoutPipe()))
	require.NoError(t, server.Start())
	defer func() { _, _ = server.Process.Kill(), server.Wait() }()
	for args.Split(bufio.ScanWords); !strings.HasPrefix(args.Text(), "http://127.0.0.1:"); {
		require.True(t, args.Scan())
	}
	for _, missed := range []bool{true, false} {
		answer, err := http.Get(args.Text())
		require.NoError(t, err)
		require.NoError(t, answer.Body.Close())
		require.Equal(t, http.StatusOK, answer.StatusCode)
		require.Equal(t, missed, answer.Header.Get("X-Cache") == "miss")
	}
	require.Subset(t, must(s.Keys(t.Context(), "*")), []string{"scores", "busiest"})
}

// remoteOverlay returns a go build -overlay flag that makes file import package remote and call its constructors
// instead of those of package store.
func remoteOverlay(t *testing.T, file, addr string) (flag string) {
	options := fmt.Sprintf("remote.Options{Addresses: []string{%q}}", addr)
	text := string(must(os.ReadFile(file)))
	text = regexp.MustCompile(`store\.New\(.*`).ReplaceAllString(text, "remote.New("+options+")")
	text = regexp.MustCompile(`store\.Open\(.*`).ReplaceAllString(text, "remote.Open(ctx, "+options+")")
	imports := `reside/store/remote"`
	if strings.Contains(text, "*store.Tx") {
		imports += `; "github.com/residedb/reside/store"`
	}
	text = strings.Replace(text, `reside/store"`, imports, 1)
	changed, overlay := filepath.Join(t.TempDir(), "main.go"), filepath.Join(t.TempDir(), "overlay")
	require.NoError(t, os.WriteFile(changed, []byte(text), 0o600))
	require.NoError(t, os.WriteFile(overlay, must(json.Marshal(map[string]any{"Replace": map[string]string{file: changed}})), 0o600))
	return "-overlay=" + overlay
}

func build(t *testing.T, what, flag string) (program string) {
	program = filepath.Join(t.TempDir(), "program")
	out, err := exec.Command("go", testenv.GoArgs("build", flag, "-o", program, what)...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return program
}
