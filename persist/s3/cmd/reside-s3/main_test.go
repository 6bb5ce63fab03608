//go:build unix

package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// A fakeS3 serves the bucket "backups" from memory.
type fakeS3 struct {
	mu      sync.Mutex
	objects map[string][]byte
}

func (f *fakeS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	key := strings.TrimPrefix(r.URL.Path, "/backups/")
	content, exists := f.objects[key]
	switch {
	case key == "":
		f.list(w, r.FormValue("prefix"), r.FormValue("start-after"))
	case r.Method == http.MethodPut && exists:
		w.WriteHeader(http.StatusPreconditionFailed)
	case r.Method == http.MethodPut:
		f.objects[key], _ = io.ReadAll(r.Body) // verify would find an incomplete object
	case exists:
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		_, _ = w.Write(content)
	default:
		http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
	}
}

func (f *fakeS3) list(w io.Writer, prefix, after string) {
	fmt.Fprint(w, "<ListBucketResult><Name>backups</Name>")
	for _, key := range slices.Sorted(maps.Keys(f.objects)) {
		if strings.HasPrefix(key, prefix) && key > after {
			fmt.Fprintf(w, "<Contents><Key>%s</Key></Contents>", key)
		}
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

func TestCommandsUseS3(t *testing.T) {
	testenv.SkipShort(t, "builds the program")
	dir := testenv.SocketDir(t)
	program := filepath.Join(dir, "reside-s3")
	out, err := exec.Command("go", testenv.GoArgs("build", "-o", program, ".")...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	service := httptest.NewServer(&fakeS3{objects: map[string][]byte{}})
	defer service.Close()

	ctx, cancel := context.WithTimeout(t.Context(), testenv.HangTimeout)
	defer cancel()
	command := func(line string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, program, strings.Fields(line)...)
		cmd.Dir = dir

		// This is the whole environment, so that the program searches neither for credentials nor for a proxy.
		cmd.Env = []string{
			"HOME=" + dir, "AWS_EC2_METADATA_DISABLED=true",
			"AWS_ENDPOINT_URL=" + service.URL, "AWS_REGION=us-east-1",
			"AWS_ACCESS_KEY_ID=made-up-access-key", "AWS_SECRET_ACCESS_KEY=made-up-secret-key",
		}
		return cmd
	}
	expect := func(code int, line, want string) {
		t.Helper()
		cmd := command(line)
		out, _ := cmd.CombinedOutput()
		require.Equal(t, code, cmd.ProcessState.ExitCode(), "%s: %s", line, out)
		require.Contains(t, string(out), want, line)
		require.NotContains(t, string(out), "secret", line)
	}

	expect(1, "verify s3://backups/shop", "reside-s3: the bucket holds no backup")
	expect(2, "serve --dry-run --backup-to s3://user:secret@backups/shop", "must not contain credentials")
	expect(0, "serve --dry-run --backup-to s3://backups/shop", "Continuous backup: s3://backups/shop.")

	require.NoError(t, os.Mkdir(filepath.Join(dir, "data"), 0o700))
	const aof = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$5\r\nhello\r\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "data", "appendonly.aof"), []byte(aof), 0o600))
	var log oracle.LogBuffer
	server := command("serve --dir data --port 0 --unixsocket ../s --backup-to s3://backups/shop")
	server.Stdout = &log
	server.Stderr = &log
	require.NoError(t, server.Start())
	isReady := func() bool { return strings.Contains(log.String(), "accepts connections") }
	require.Eventually(t, isReady, testenv.HangTimeout, time.Millisecond)
	require.NoError(t, server.Process.Signal(syscall.SIGTERM))
	require.NoError(t, server.Wait(), "%s", &log)

	expect(0, "verify s3://backups/shop", "no gaps, closed")
	expect(0, "log s3://backups/shop", "")
	expect(0, "past s3://backups/shop newest", "as_of")
	expect(0, "get newest k", "hello")
}
