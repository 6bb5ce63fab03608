package serve

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/cli/check"
	"github.com/residedb/reside/internal/cli/datadir"
	"github.com/residedb/reside/internal/cli/dump"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// openOrImport opens the store. If there is none yet, it imports the data files that Redis left in the directory,
// without modifying them. It prints a warning for each file that it does not read.
func (p *Plan) openOrImport(ctx context.Context) (st *store.Store, err error) {
	if _, err := os.ReadDir(p.Dir); errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("cannot read the data directory: %w; check its owner and mode", err)
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot read the data directory: %w", err)
	}
	left := p.redisFiles()
	if len(left) == 0 || datadir.IsStore(p.Dir) {
		for _, path := range left {
			p.console.Notef("%s is not read: the directory has a Reside store, which takes precedence", path)
		}
		if err := p.checkTail(ctx); err != nil {
			return nil, err
		}
		return p.Open(ctx)
	}
	if err := p.checkImport(ctx, left[0]); err != nil {
		return nil, err
	}
	for _, path := range left[1:] {
		p.console.Notef("%s is not read: %s takes precedence", path, left[0])
	}
	o := p.Store // writable for the import, and saved once
	o.Follower = false
	o.Durability = store.Durability{} // only the final directory may claim the backup
	if p.Dir == "" {
		st = store.New(o)
		if err := p.importFile(ctx, st, left[0]); err != nil {
			return nil, errors.Join(err, st.Close())
		}
		return st, nil
	}
	o.Durability.NoLog = p.Store.Durability.NoLog
	if err := datadir.Create(ctx, p.Dir, o, func(s *store.Store) error { return p.importFile(ctx, s, left[0]) }); err != nil {
		return nil, err
	}
	return p.Open(ctx)
}

// checkTail returns an error if the store's log ends in an incomplete write, unless aof-load-truncated allows that.
func (p *Plan) checkTail(ctx context.Context) error {
	if p.loadTruncated || p.Dir == "" || !datadir.Has(p.Dir, datadir.Segments) {
		return nil
	}
	r, err := check.Store(ctx, p.console, p.Dir)
	if err == nil && !r.OK {
		err = fmt.Errorf(`%s: %s; aof-load-truncated is "no", so repair the log with "reside fix"`, p.Dir, r.Problem)
	}
	return err
}

// redisFiles returns the paths of Redis's data files in the directory, starting with the one that Redis would load.
func (p *Plan) redisFiles() (paths []string) {
	manifest := filepath.Join(p.aofDir, p.aofName+".manifest")
	if _, err := os.Stat(p.config.Path(manifest)); err != nil && datadir.Has(p.config.Path(p.aofDir), "*") {
		manifest = p.aofDir // the manifest has another name or is missing
	}
	names := []string{p.dumpName, manifest, p.aofName}
	if p.appendOnly {
		names = []string{manifest, p.aofName, p.dumpName}
	}
	for _, name := range names {
		if _, err := os.Lstat(p.config.Path(name)); !errors.Is(err, fs.ErrNotExist) {
			paths = append(paths, p.config.Path(name))
		}
	}
	for _, name := range []string{"dump.rdb", "appendonlydir"} {
		if _, err := os.Lstat(p.config.Path(name)); err == nil && name != p.dumpName && name != p.aofDir {
			p.console.Notef("%s is not read: the configuration has another name for it", p.config.Path(name))
		}
	}
	return paths
}

func (p *Plan) importFile(ctx context.Context, s *store.Store, path string) error {
	// Redis logs some commands as they were sent, so their results depend on these settings.
	bridge.Engine(s).Configure(func(c *engine.Config) {
		c.Bloom = p.engine.Bloom
		c.Limits = p.engine.Limits
	})
	o := dump.Options{Console: p.console, Strict: !p.loadTruncated, Skip: p.skip}
	if err := o.Read(ctx, s, path); err != nil {
		return err
	}
	p.console.Notef("took over %d keys from %s, which stays as it is and is not kept up to date", file.Keys(s), path)
	return nil
}
