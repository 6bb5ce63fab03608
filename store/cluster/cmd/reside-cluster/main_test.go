package main

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
	"github.com/residedb/reside/types"
)

// expect runs the program, and checks its exit code and a part of its output.
func expect(t *testing.T, code int, text string, args ...string) {
	t.Helper()
	var out strings.Builder
	got := run(t.Context(), &console.Console{Out: &out, Err: &out}, append([]string{"reside-cluster"}, args...))
	require.Contains(t, out.String(), text)
	require.Equal(t, code, got, out.String())
}

type addresses struct{ Msg, Address, URL string }

// awaitServing reads a server's log until it is serving, and discards the rest.
func awaitServing(t *testing.T, r io.Reader) (logged addresses) {
	for log := json.NewDecoder(r); logged.Msg != "serving"; {
		require.NoError(t, log.Decode(&logged))
	}
	go func() { _, _ = io.Copy(io.Discard, r) }()
	return logged
}

// startServer runs the command serve until the test ends, and returns the addresses that it logs.
func startServer(t *testing.T, args ...string) addresses {
	ctx, cancel := context.WithCancel(t.Context())
	r, w := io.Pipe()
	code := make(chan int, 1)
	go func() {
		code <- run(ctx, &console.Console{Out: w, Err: w}, append([]string{"reside-cluster", "serve", "--json", "--addr", ":0"}, args...))
		_ = w.Close()
	}()
	logged := awaitServing(t, r)
	t.Cleanup(func() {
		cancel()
		require.Zero(t, <-code)
	})
	return logged
}

func TestUsageErrors(t *testing.T) {
	t.Setenv(secretEnv, "")
	expect(t, exitUsage, "no secret", "serve", "--addr", ":0")
	t.Setenv(secretEnv, "secret")
	for args, want := range map[string]string{
		"stat":                                  "unknown command",
		"backup":                                "usage: reside-cluster backup [options] FILE",
		"serve":                                 "--peers is not set; for a single node, set --size to 1",
		"serve --size 1 --shards 300":           "--shards is 300",
		"serve --size 1 --maxmemory big":        "invalid memory size",
		"serve --size 1 --auto-recover --dir d": "--auto-recover can lose acknowledged writes",
		"serve --tls":                           "requires --tls-cert-file",
		"serve --size 1 --initial-backup b":     "--initial-backup without --dir requires --max-backup-age",
		"serve --debug-page 0.0.0.0:0":          "requires a password",

		"serve --debug-page :0 --debug-page-manage-queues": "requires --debug-page and a password",
		"serve --debug-page :0 --debug-page-show all":      "must be no, keys or values",
	} {
		expect(t, exitUsage, want, append(strings.Fields(args), "--addr", ":0")...)
	}
}

func TestAdministration(t *testing.T) {
	testenv.Slow(t)
	t.Setenv(secretEnv, testcluster.Secret)
	c := testcluster.Start(t, 3, nil)
	node, dir := c.Nodes[c.Leader(0)], t.TempDir()
	t.Setenv("RESIDE_ADDR", node.Addr())
	require.NoError(t, types.NewString[int](node.Store(), "k").Set(t.Context(), 1))
	expect(t, 0, "0-16383  "+node.Status().Self, "status", "--ready")
	expect(t, exitFailure, "add a node first", "leave")
	expect(t, exitFailure, "leave failed on the node at "+node.Addr(), "leave")

	secret := filepath.Join(dir, "secret")
	require.NoError(t, os.WriteFile(secret, []byte("\ufeff"+testcluster.Secret+"\r\n"), 0o600))
	expect(t, 0, `"Ready":true`, "status", "--ready", "--json", "--secret-file", secret)
	require.NoError(t, os.WriteFile(secret, []byte("wrong"), 0o600))
	expect(t, exitFailure, "secret", "status", "--secret-file", secret)

	spare := startServer(t, "--peers", node.Addr())
	expect(t, 0, "no copies left", "leave", "--addr", spare.Address)
	expect(t, exitNo, "not ready", "status", "--ready", "--addr", spare.Address)

	for i, other := range c.Nodes {
		if other != node {
			c.Kill(i)
		}
	}
	c.Await(func(s cluster.Status) bool { return len(s.Problems) > 2 && s.Shards[0].Leader == "" })
	backup := filepath.Join(dir, "backup.zst")
	expect(t, exitNo, "is unreachable", "status")
	expect(t, exitFailure, "no majority", "backup", backup)
	expect(t, exitFailure, "use --allow-stale", "backup", backup)
	require.NoFileExists(t, backup)
	expect(t, 0, "warning: shard 0", "backup", "--allow-stale", backup)
	expect(t, 0, `{"Keys":1,"Stale":[0]}`, "backup", "--allow-stale", "--json", backup)
	expect(t, exitUsage, "--accept-data-loss", "recover")
	expect(t, 0, "recovered from node "+node.Status().Self, "recover", "--accept-data-loss")
	expect(t, 0, `{"Keys":1}`, "backup", "--allow-stale", "--json", backup)
	expect(t, 0, "1 keys", "backup", backup)

	other := startServer(t, "--size", "1", "--shards", "2", "--dir", t.TempDir(), "--debug-page", ":0")
	expect(t, 0, "1 keys", "restore", backup, "--addr", other.Address)
	expect(t, exitFailure, "not empty", "restore", backup, "--addr", other.Address)
	expect(t, 0, "1 keys", "restore", backup, "--flush", "--addr", other.Address)
	page, err := http.Get(other.URL)
	require.NoError(t, err)
	require.NoError(t, page.Body.Close())
	require.Equal(t, http.StatusOK, page.StatusCode)
}

func TestDebugPageManagesQueues(t *testing.T) {
	t.Setenv(secretEnv, testcluster.Secret)
	t.Setenv(passwordEnv, "sesame")
	node := startServer(t, "--size", "1", "--debug-page", ":0", "--debug-page-manage-queues")
	r, err := http.NewRequestWithContext(t.Context(), http.MethodOptions, node.URL, nil)
	require.NoError(t, err)
	r.SetBasicAuth("", "sesame")
	reply, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	require.NoError(t, reply.Body.Close())
	require.Contains(t, reply.Header.Get("Allow"), http.MethodPost)
}

func TestDebugPageShowsTables(t *testing.T) {
	t.Setenv(secretEnv, testcluster.Secret)
	node := startServer(t, "--size", "1", "--debug-page", ":0", "--debug-page-show", "keys")
	reply, err := http.Get(node.URL + "?page=table")
	require.NoError(t, err)
	require.NoError(t, reply.Body.Close())
	require.Equal(t, http.StatusBadRequest, reply.StatusCode, "without the flag, the page is forbidden")
}

func TestOtherFormatsNameConvert(t *testing.T) {
	t.Setenv(secretEnv, testcluster.Secret)
	t.Setenv("RESIDE_ADDR", testcluster.Start(t, 1, nil).Nodes[0].Addr())
	t.Chdir(t.TempDir())
	t.Run("backup", func(t *testing.T) {
		for _, name := range []string{"x.rdb", "x.RDB.gz", "x.json", "x.jsonl.zst"} {
			expect(t, exitUsage, "reside convert", "backup", name)
			require.NoFileExists(t, name)
		}
		expect(t, 0, "0 keys", "backup", "x.rdb.backup")
	})
	t.Run("restore", func(t *testing.T) {
		require.NoError(t, os.WriteFile("dump", []byte("REDIS0003\xff"), 0o600))
		expect(t, exitFailure, "reside convert", "restore", "dump")
	})
}

func TestServeStartsFromBackup(t *testing.T) {
	testenv.Slow(t)
	t.Setenv(secretEnv, testcluster.Secret)
	node := testcluster.Start(t, 1, nil).Nodes[0]
	require.NoError(t, types.NewString[string](node.Store(), "k").Set(t.Context(), "v"))
	file := filepath.Join(t.TempDir(), "today.backup.zst")
	expect(t, 0, "", "backup", "--addr", node.Addr(), file)

	restored := startServer(t, "--size", "1", "--initial-backup", file, "--max-backup-age", "1h")
	expect(t, exitFailure, "the cluster is not empty", "restore", "--addr", restored.Address, file)
}
