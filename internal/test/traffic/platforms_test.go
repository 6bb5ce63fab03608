package traffic

import (
	"bufio"
	"bytes"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
)

var exchange = flag.String("exchange", "", "directory in which TestFilesOfKilledProcess shares files with other platforms")

// writerDirEnv makes TestFilesOfKilledProcess act as the process that is killed.
const writerDirEnv = "RESIDE_TEST_WRITER_DIR"

// TestFilesOfKilledProcess checks the data directory, backup and RDB file of a killed process. With -exchange, it also
// checks those that earlier runs on other platforms have left.
func TestFilesOfKilledProcess(t *testing.T) {
	testenv.Sequential(t)
	if dir := os.Getenv(writerDirEnv); dir != "" {
		writeAndWait(t, dir)
		return
	}
	root := *exchange
	if root == "" {
		root = t.TempDir()
	}
	own := filepath.Join(root, runtime.GOOS+"-"+runtime.GOARCH)
	if _, err := os.Stat(own); err != nil {
		runAndKillWriter(t, own)
	}
	platforms, err := os.ReadDir(root)
	require.NoError(t, err)
	for _, p := range platforms {
		t.Run(p.Name(), func(t *testing.T) { checkFiles(t, filepath.Join(root, p.Name())) })
	}
}

func runAndKillWriter(t *testing.T, dir string) {
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.short")
	cmd.Env, cmd.Stderr = append(os.Environ(), writerDirEnv+"="+dir), os.Stderr
	_, err := cmd.StdinPipe() // the writer waits for its end
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	output, err := bufio.NewReader(out).ReadString(0)
	_ = cmd.Process.Kill() // it has exited if it failed
	require.Error(t, cmd.Wait())
	require.NoError(t, err, output)
}

// writeAndWait writes a store's files and digests to dir, prints a zero byte, and waits with the store open. The
// store's data is spread over a snapshot, the log and the mapped tail.
func writeAndWait(t *testing.T, dir string) {
	ctx, w := t.Context(), newWorkload(newRand(t))
	s, err := store.Open(filepath.Join(dir, "data"), options(t))
	require.NoError(t, err)
	w.addWrites(100)
	w.addEncodings("snapshot")
	oneByOne(t, s, w.take())
	require.NoError(t, s.Save(ctx))
	w.addWrites(100)
	w.addEncodings("log")
	oneByOne(t, s, w.take())

	var backup, rdb bytes.Buffer
	_, err = s.Backup(ctx, &backup)
	require.NoError(t, err)
	_, err = s.Export(ctx, &rdb, store.ExportOptions{})
	require.NoError(t, err)
	files := map[string][]byte{"backup": backup.Bytes(), "rdb": rdb.Bytes(), "backup.digest": []byte(digest(t, s))}
	require.NoError(t, s.Sync(ctx))

	oneByOne(t, s, [][]string{{"SET", "tail", "v", "PX", "9000000000"}, {"ZADD", "tail:zset", "0.1", "m"}})
	files["data.digest"] = []byte(digest(t, s))
	for name, b := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), b, 0o600))
	}
	fmt.Print("\x00")
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// addEncodings adds a small and a large value of each type, with numbers that do not fit in 32 bits.
func (w *workload) addEncodings(prefix string) {
	for _, size := range []int{3, 600} {
		key := fmt.Sprint(prefix, size, ":")
		w.add("XGROUP", "CREATE", key+"stream", "group", "0", "MKSTREAM")
		for range size {
			n := fmt.Sprint(w.r.Int64N(1<<50) - 1<<49)
			w.add("INCRBY", key+"counter", n)
			w.add("RPUSH", key+"list", n)
			w.add("SADD", key+"set", n)
			w.add("HSET", key+"hash", n, n)
			w.add("ZADD", key+"zset", n+".1", n)
			w.add("PFADD", key+"hll", n)
			w.add("XADD", key+"stream", "*", "n", n)
		}
		w.add("XREADGROUP", "GROUP", "group", "consumer", "COUNT", "2", "STREAMS", key+"stream", ">")
		w.add("PEXPIRE", key+"hash", "9000000000")
	}
}

// checkFiles checks the files of writeAndWait against their digests, without changing them.
func checkFiles(t *testing.T, dir string) {
	read := func(name string) *bytes.Buffer {
		b, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		return bytes.NewBuffer(b)
	}
	restored, imported := newStore(t), newStore(t)
	require.NoError(t, restored.Restore(t.Context(), read("backup")))
	require.Equal(t, read("backup.digest").String(), digest(t, restored))
	_, err := imported.Import(t.Context(), read("rdb"), store.ImportOptions{})
	require.NoError(t, err)
	require.Equal(t, read("backup.digest").String(), digest(t, imported))

	for want, keepTail := range map[string]bool{"data.digest": true, "backup.digest": false} {
		data := t.TempDir()
		require.NoError(t, os.CopyFS(data, os.DirFS(filepath.Join(dir, "data"))))
		if !keepTail { // shows that the last writes were only in the mapped tail
			tails, err := filepath.Glob(filepath.Join(data, "*.rlog.tmp"))
			require.NoError(t, err)
			require.Len(t, tails, 1)
			require.NoError(t, os.Remove(tails[0]))
		}
		s, err := store.Open(data, options(t))
		require.NoError(t, err)
		require.Equal(t, read(want).String(), digest(t, closeAtEnd(t, s)), "tail buffer retained: %v", keepTail)
	}
}
