package serve

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/residedb/reside/internal/cli/datadir"
	"github.com/residedb/reside/internal/persist/backup"
	"github.com/residedb/reside/persist"
)

// This file configures the continuous backup.

func (p *Plan) setBackupTo(v string) error {
	p.backupTo = v
	if !datadir.IsURL(v) {
		p.backupTo = p.config.Path(v)
	}
	return nil
}

// planBackup sets the bucket of the store, without accessing it.
func (p *Plan) planBackup(openURL datadir.URLOpener) error {
	if p.backupTo == "" {
		return nil
	}
	if l, given := p.last["appendonly"]; given && !p.appendOnly {
		return l.Invalid(`must be "yes" or omitted, because backup-to uploads the append-only log`)
	}
	if isSameDir(p.backupTo, p.config.Path(".")) {
		return p.last["backup-to"].Invalid("must not be the data directory; choose a directory on another disk")
	}
	isURL := datadir.IsURL(p.backupTo)
	to, err := datadir.OpenBucket(p.backupTo, openURL)
	if err != nil {
		return p.last["backup-to"].Invalid(err)
	}
	p.Store.Backup.To = to

	// Relative paths start at dir, so this is an easy mistake.
	if inDir, err := filepath.Rel(p.config.Path("."), p.backupTo); err == nil && filepath.IsLocal(inDir) && !isURL {
		p.console.Notef("warning: backup-to is inside the data directory, and would be moved or lost with it")
	}
	return nil
}

// isSameDir reports whether two paths, which need not exist, name the same directory.
func isSameDir(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	if errA == nil && errB == nil {
		return os.SameFile(infoA, infoB)
	}
	absA, errA := filepath.Abs(a)
	absB, errB := filepath.Abs(b)
	return errA == nil && errB == nil && absA == absB
}

// hasBackup reports whether the bucket holds a backup, which may be incomplete. It only reads the bucket.
func (p *Plan) hasBackup(ctx context.Context) (bool, error) {
	_, err := backup.NewReader(ctx, p.Store.Backup.To)
	switch {
	case err == nil, errors.Is(err, backup.ErrIncomplete):
		return true, nil
	case errors.Is(err, persist.ErrNoSnapshot):
		return false, nil
	}
	return false, fmt.Errorf("cannot read the backup: %w", err)
}

// checkImport returns an error unless the Redis file at path is the only data from which the server could start.
// Either it or a backup may be the newer one, so the operator has to choose.
func (p *Plan) checkImport(ctx context.Context, path string) error {
	if p.backupTo == "" {
		return nil
	}
	found, err := p.hasBackup(ctx)
	if err != nil || !found {
		return err
	}
	return fmt.Errorf("both %s and the backup in %s may have data; move Redis's files away to restore the backup, "+
		"or set backup-to to an empty directory or prefix to import them", path, p.backupTo)
}

// checkBackup returns an error if the bucket is unusable, or conflicts with an import. It does not write to the bucket.
func (p *Plan) checkBackup(ctx context.Context) error {
	if p.backupTo == "" {
		return nil
	}
	if !datadir.IsURL(p.backupTo) {
		if err := checkWritableDir(p.backupTo); err != nil {
			return err
		}
	}
	if !datadir.IsStore(p.Dir) {
		if left := p.redisFiles(); len(left) > 0 {
			return p.checkImport(ctx, left[0])
		}
	}
	_, err := p.hasBackup(ctx)
	return err
}

// explainInUse replaces the error for a backup that was not closed, because its remedies are options in Go. It returns
// other errors unchanged.
func (p *Plan) explainInUse(err error) error {
	var inUse *backup.InUseError
	if !errors.As(err, &inUse) {
		return err
	}
	const readCopy = `to read a copy, use the command "past"`
	if inUse.Active {
		return fmt.Errorf("the backup in %s is in use: another server is writing to it; stop that one, or change "+
			"backup-to; %s", p.backupTo, readCopy)
	}
	return fmt.Errorf("the backup in %s may be in use: its server last wrote to it at %s, and has not closed it; if "+
		`that server is gone, set "backup-take-over yes"; %s`,
		p.backupTo, inUse.Written.UTC().Format(time.RFC3339), readCopy)
}
