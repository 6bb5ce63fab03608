package vfs_test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
)

// lockedDir is the environment variable that names the directory for a child process to lock.
const lockedDir = "VFS_TEST_LOCKED_DIR"

// holdLock runs in the child process. It locks dir, prints the result, and blocks until its standard input is
// closed.
func holdLock(dir string) {
	var lock io.Closer
	d, err := vfs.OS(dir)
	if err == nil {
		lock, err = d.Lock("LOCK")
	}
	fmt.Println(err)
	_, _ = io.Copy(io.Discard, os.Stdin)
	runtime.KeepAlive(lock) // prevent the finalizer from closing it
}

// TestLockOfAnotherProcess checks that the lock is held until the process is killed, and released then.
func TestLockOfAnotherProcess(t *testing.T) {
	dir := t.TempDir()
	other := exec.Command(os.Args[0])
	other.Env = append(os.Environ(), lockedDir+"="+dir)
	stdin, err := other.StdinPipe() // the child lives while this is open
	require.NoError(t, err)
	defer func() { _ = stdin.Close() }()
	stdout, err := other.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, other.Start())
	said, err := bufio.NewReader(stdout).ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "<nil>\n", said)

	d, err := vfs.OS(dir)
	require.NoError(t, err)
	_, err = d.Lock("LOCK")
	require.ErrorIs(t, err, vfs.ErrLocked)
	require.NoError(t, other.Process.Kill())
	require.Error(t, other.Wait(), "expected an error from the killed process")
	l, err := d.Lock("LOCK")
	require.NoError(t, err)
	require.NoError(t, l.Close())
}

// TestLockWhileProgramsStart releases and reacquires the lock while starting child processes, which briefly inherit
// its file descriptor.
func TestLockWhileProgramsStart(t *testing.T) {
	d, err := vfs.OS(t.TempDir())
	require.NoError(t, err)
	const programs = 20
	started := make(chan error, programs)
	go func() {
		defer close(started)
		for range programs {
			started <- exec.Command(os.Args[0], "-test.run=^$").Run()
		}
	}()
	for n := 0; n < programs; {
		l, err := d.Lock("LOCK")
		require.NoError(t, err, "after starting %d child processes", n)
		require.NoError(t, l.Close())
		select {
		case err := <-started:
			require.NoError(t, err)
			n++
		default:
		}
	}
}
