package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// terminal opens a pseudo-terminal and returns both ends.
func terminal(t *testing.T) (screen, tty *os.File) {
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = screen.Close() })
	var n uint32
	for _, request := range []uintptr{syscall.TIOCSPTLCK, syscall.TIOCGPTN} {
		_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, screen.Fd(), request, uintptr(unsafe.Pointer(&n)))
		require.Zero(t, errno)
	}
	tty, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|syscall.O_NOCTTY, 0)
	require.NoError(t, err)
	return screen, tty
}

// TestProgress checks the progress bar on a terminal. It slows the commands by delaying the reads of their output.
// shell.exits checks that no bar is printed without a terminal.
func TestProgress(t *testing.T) {
	testenv.Slow(t)
	sh := newShell(t)
	s := sh.serve("--dir data --appendonly yes")
	for i := range 100 {
		var value []byte
		for j := range 1500 { // incompressible data
			value = fmt.Appendf(value, "%x", sha256.Sum256(fmt.Append(nil, i, j)))
		}
		s.do(fmt.Sprintf("SET k%d %s", i, value))
	}
	for _, line := range []string{"convert data -", "backup data -"} {
		screen, tty := terminal(t)
		cmd := sh.command(line)
		cmd.Stderr = tty
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, errors.Join(cmd.Start(), tty.Close()))
		go func() {
			_, _ = io.CopyN(io.Discard, out, 3<<20)
			<-time.After(250 * time.Millisecond)
			_, _ = io.Copy(io.Discard, out)
		}()
		shown, _ := io.ReadAll(screen) // until the other end is closed
		require.NoError(t, cmd.Wait())
		require.Regexp(t, `^\rreading \[ +\] +0%.*\rwriting \[=+ +\] +\d\d%, \w+s left.*\r +\r$`, string(shown), line)
	}
}

func TestTableProgress(t *testing.T) {
	sh := newCustomerShell(t, 300)
	require.Regexp(t, `\rwriting \[ +\] +0%`, sh.onTerminal("table export data customers out.jsonl"))
	require.Regexp(t, `\rchecking \[ +\] +0%`, sh.onTerminal("table verify data"))
	shown := sh.onTerminal("table import data copy out.jsonl --allow-duplicates --allow-pending")
	require.Regexp(t, `\rchecking \[.*\rwriting \[.*\r +\r.*is new\s+300 records written`, shown)
}
