package owner

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/persist/vfs"
)

const (
	guaranteesName = "OWNER"
	// guaranteesFormat is the first line of that file. Later versions may add lines.
	guaranteesFormat = "backup=%t password=%t sync=%s\n"
)

// Guarantees are the options of an owner that protect the data.
type Guarantees struct {
	Backup   bool
	Password bool // clients must log in
	Sync     Sync
}

// A Sync is a policy for syncing the log, under the name of its option.
type Sync string

// The values of Sync.
const (
	NoLog           Sync = "NoLog"
	SyncNever       Sync = "SyncNever"
	SyncEverySecond Sync = "SyncEverySecond"
	SyncAlways      Sync = "SyncAlways"
)

// strength returns a number that is higher for a policy that loses less, and -1 for an unknown one.
func (s Sync) strength() int {
	return slices.Index([]Sync{NoLog, SyncNever, SyncEverySecond, SyncAlways}, s)
}

// IsShared reports whether dir has a file of an owner, who may have gone.
func IsShared(dir string) bool {
	return slices.ContainsFunc([]string{guaranteesName, socketName}, func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil
	})
}

// ReadGuarantees returns the guarantees of the last owner of dir, or the zero value if it has had none.
func ReadGuarantees(dir string) (g Guarantees, _ error) {
	path := filepath.Join(dir, guaranteesName)
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return g, nil
	}
	if err != nil {
		return g, err
	}
	defer func() { _ = f.Close() }()
	_, err = fmt.Fscanf(f, guaranteesFormat, &g.Backup, &g.Password, &g.Sync)
	if err != nil || g.Sync.strength() < 0 {
		return g, asynclog.Errorf("%q is corrupt; delete it, and start the program that has the strongest options first", path)
	}
	return g, nil
}

// Lacks describes the guarantees of other that g does not give, or returns "" if there are none.
func (g Guarantees) Lacks(other Guarantees) string {
	var lacks []string
	if other.Backup && !g.Backup {
		lacks = append(lacks, "a backup")
	}
	if other.Password && !g.Password {
		lacks = append(lacks, "a password")
	}
	if other.Sync.strength() > g.Sync.strength() {
		lacks = append(lacks, "a log with "+string(other.Sync))
	}
	return strings.Join(lacks, " and ")
}

// Check returns an error unless g is at least as strong as the guarantees of the last owner of dir. The caller must
// hold the lock of dir.
func (g Guarantees) Check(dir string) error {
	last, err := ReadGuarantees(dir)
	if err != nil || g.Lacks(last) == "" {
		return err
	}
	return asynclog.Errorf("no process serves the directory, and this one's options are weaker than those of the last "+
		"owner, which had %s; start that program, use its options, or delete %q to accept weaker ones",
		g.Lacks(last), filepath.Join(dir, guaranteesName))
}

// Record durably makes g the guarantees of dir, unless Check fails.
func (g Guarantees) Record(dir string) error {
	if err := g.Check(dir); err != nil {
		return err
	}
	if last, _ := ReadGuarantees(dir); last == g {
		return nil // so that a takeover works on a full disk
	}
	return vfs.ReplaceManagedFile(filepath.Join(dir, guaranteesName), func(w io.Writer) error {
		_, err := fmt.Fprintf(w, guaranteesFormat, g.Backup, g.Password, g.Sync)
		return err
	})
}
