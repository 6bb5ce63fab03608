package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/cli/check"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/datadir"
	"github.com/residedb/reside/internal/cli/dump"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/filetype"
	"github.com/residedb/reside/internal/persist/redisdata"
	"github.com/residedb/reside/store"
)

// openOrImport opens the store. If that has never been written, it imports the data files that Redis left in the
// directory, without modifying them. Otherwise it fails beside any that the store has not imported.
func (p *Plan) openOrImport(ctx context.Context) (*store.Store, error) {
	if _, err := os.ReadDir(p.Dir); errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("cannot read the data directory: %w; check its owner and mode", err)
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot read the data directory: %w", err)
	}
	if err := p.checkTail(ctx); err != nil {
		return nil, err
	}
	left := p.redisFiles()
	if len(left) == 0 {
		return p.openWithoutImport(ctx)
	}
	if datadir.IsStore(p.Dir) {
		return p.openBeside(ctx, left)
	}

	// The file is read first, so that a bad one creates no store and claims no backup.
	if err := p.checkImport(ctx, left[0]); err != nil {
		return nil, err
	}
	imported, err := p.importFirst(ctx, left)
	if err != nil || p.Dir == "" {
		return imported, err
	}
	return p.create(ctx, imported)
}

// create creates the store with the data of imported, which it closes.
func (p *Plan) create(ctx context.Context, imported *store.Store) (*store.Store, error) {
	// The backup starts only after the import, so that it never has an empty store.
	local := p.Options
	local.Store.Backup = store.Backup{}
	st, err := local.Open(ctx)
	if err != nil {
		return nil, errors.Join(err, imported.Close())
	}
	st, err = replaceData(ctx, st, imported)
	if err != nil || p.backupTo == "" {
		return st, err
	}
	if err := st.Close(); err != nil {
		return nil, err
	}
	return p.Open(ctx)
}

// openWithoutImport opens the store in a directory that has none of the configured files of Redis. It fails if the
// store would start empty beside a file with another name, unless the configuration has chosen other names than the
// defaults, which a stock redis.conf states.
func (p *Plan) openWithoutImport(ctx context.Context) (*store.Store, error) {
	hasOwnNames := p.dumpName != "dump.rdb" || p.aofDir != "appendonlydir" || p.aofName != "appendonly.aof"
	if p.Dir == "" || hasOwnNames || datadir.IsStore(p.Dir) {
		return p.Open(ctx)
	}
	if names := filetype.RedisFiles(p.Dir); len(names) > 0 {
		return nil, console.Usagef("a new store would start empty beside Redis's data in %s; to import it, name it with "+
			"dbfilename, appenddirname or appendfilename; to start empty, choose another dir", filepath.Join(p.Dir, names[0]))
	}
	return p.Open(ctx)
}

// openBeside opens an existing store beside the files of Redis at paths. It imports them only if the store has never
// been written, as after an interrupted import.
func (p *Plan) openBeside(ctx context.Context, paths []string) (*store.Store, error) {
	if !p.Store.Follower { // a replica gets its data from the primary, which may still be writing these files
		bridge.OptionsOf(&p.Store).CheckImports = func(imports engine.Imports) (engine.Imports, error) {
			return p.checkImported(ctx, imports, paths)
		}
	}
	st, err := p.Open(ctx)
	if err != nil {
		return nil, err
	}
	if !bridge.Engine(st).IsNew() {
		for _, path := range paths {
			p.console.Notef("%s is not read: the directory has a Reside store, which takes precedence", path)
		}
		return st, nil
	}
	imported, err := p.importFirst(ctx, paths)
	if err != nil {
		return nil, errors.Join(err, st.Close())
	}
	st, err = replaceData(ctx, st, imported)
	if err != nil || p.backupTo == "" {
		return st, err
	}

	// The backup has the empty store, which is what a restore would return until the import is uploaded.
	if err := st.SyncBackup(ctx); err != nil {
		return nil, errors.Join(err, st.Close())
	}
	return st, nil
}

// checkImported returns an error unless the store has imported the files of Redis at paths.
func (p *Plan) checkImported(ctx context.Context, imports engine.Imports, paths []string) (engine.Imports, error) {
	imports, err := redisdata.CheckImported(ctx, imports, p.Dir, paths)
	if err != nil {
		return imports, fmt.Errorf("%w; to keep the store's data, move Redis's dump and AOF out of the directory; to "+
			"import them, use a new dir and, for a backup, a new backup-to", err)
	}
	return imports, nil
}

// checkCurrent returns an error unless the first of the files of Redis at paths is the current one. The configuration
// does not show that, because Redis may have had another value of appendonly.
func (p *Plan) checkCurrent(ctx context.Context, paths []string) error {
	if p.Store.Follower { // see openBeside
		return nil
	}
	return redisdata.CheckCurrent(ctx, paths, p.Store.Databases, func(e *engine.Engine, path string) error {
		var o store.Options
		bridge.OptionsOf(&o).Engine = e
		return p.read(ctx, &console.Console{Err: io.Discard}, store.New(o), path)
	})
}

// replaceData atomically moves the data of imported into st, and returns st. It closes imported, and after an error st.
func replaceData(ctx context.Context, st, imported *store.Store) (*store.Store, error) {
	err := durable.Replace(ctx, bridge.Engine(st), bridge.Persistence(st), bridge.Engine(imported))
	if err = errors.Join(err, imported.Close()); err != nil {
		return nil, errors.Join(err, st.Close())
	}
	return st, nil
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

// importFirst returns a store in memory with the data of the first of paths.
func (p *Plan) importFirst(ctx context.Context, paths []string) (*store.Store, error) {
	record, err := redisdata.Record(ctx, paths)
	if err != nil {
		return nil, err
	}
	if err := p.checkCurrent(ctx, paths); err != nil {
		return nil, err
	}
	for _, path := range paths[1:] {
		p.console.Notef("%s is not read: %s takes precedence", path, paths[0])
	}

	writable := p.Store
	writable.Follower = false
	writable.Durability = store.Durability{}
	s := store.New(writable)
	if err := p.read(ctx, p.console, s, paths[0]); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	bridge.Engine(s).SetImports(record)
	p.console.Notef("took over %d keys from %s, which stays as it is and is not kept up to date", file.Keys(s), paths[0])
	return s, nil
}

// read imports the file of Redis at path into the empty store s, and prints its notices to con.
func (p *Plan) read(ctx context.Context, con *console.Console, s *store.Store, path string) error {
	// Redis logs some commands as they were sent, so their results depend on these settings.
	bridge.Engine(s).Configure(func(c *engine.Config) {
		c.Bloom = p.engine.Bloom
		c.Limits = p.engine.Limits
	})
	o := dump.Options{Console: con, Strict: !p.loadTruncated, Skip: p.skip}
	return o.Read(ctx, s, path)
}
