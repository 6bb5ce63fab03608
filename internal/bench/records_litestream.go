package bench

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// A litestream is the path of the program Litestream, which backs up an SQLite database continuously.
type litestream string

// A replicatedAccounts is an SQLite database that a Litestream process is backing up.
type replicatedAccounts struct {
	durableAccountTable
	process *exec.Cmd
}

// replicate starts to back up t, which is open in dir, to the directory backup. Closing the result completes the
// backup and closes t.
func (l litestream) replicate(t durableAccountTable, dir, backup string) durableAccountTable {
	process := exec.Command(string(l), "replicate", filepath.Join(dir, sqliteFile), "file://"+backup)
	process.Stderr = os.Stderr
	output := noError(process.StdoutPipe())
	check(process.Start())

	// Before its first upload, Litestream would exit without making a backup.
	lines := bufio.NewReader(output)
	for {
		if line := noError(lines.ReadString('\n')); strings.Contains(line, "ltx file uploaded") {
			break
		}
	}
	go func() { _, _ = io.Copy(io.Discard, lines) }() // a full pipe would block Litestream
	return replicatedAccounts{t, process}
}

func (t replicatedAccounts) close() {
	// Litestream uploads the remaining changes before it exits.
	check(t.process.Process.Signal(os.Interrupt))
	check(t.process.Wait())
	t.durableAccountTable.close()
}

// restore writes the newest database of the directory backup to the empty directory dir.
func (l litestream) restore(backup, dir string) {
	process := exec.Command(string(l), "restore", "-o", filepath.Join(dir, sqliteFile), "file://"+backup)
	process.Stderr = os.Stderr
	check(process.Run())
}
