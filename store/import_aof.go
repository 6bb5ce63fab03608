package store

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"

	"github.com/residedb/reside/internal/command/replay"
	"github.com/residedb/reside/internal/command/replay/omit"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/rdbfile"
	"github.com/residedb/reside/persist/aof"
	"github.com/residedb/reside/persist/rdb"
)

// AOFOptions configure ImportAOF. The zero value adds all keys to the store.
type AOFOptions struct {
	// Options control reading: whether a truncated end is an error, and the time at which to stop. Here Skip also
	// skips and counts commands that Reside does not support or that fail; otherwise such a command is an error. A
	// failed SELECT, SWAPDB or MOVE is always an error, because keys would end up in the wrong database.
	aof.Options
	// Selection chooses which of the resulting keys are imported. All commands are run regardless, because one key
	// may be derived from another. Keys of the unsupported types of Redis 8, and their commands, are ignored if they
	// are not selected. The default is all keys.
	Selection
	// Replace atomically replaces the store's contents with the imported keys, as when Redis starts from the files.
	// The default is false.
	Replace bool
	// KeepExisting skips imported keys that already exist in the store, instead of overwriting them. The default is
	// false.
	KeepExisting bool
	// Progress is called periodically. It counts keys in the phase "snapshot", and bytes of all files in the phase
	// "commands". The default is nil.
	Progress func(Progress)
}

// An AOFReport describes the result of ImportAOF.
type AOFReport struct {
	aof.Report
	// Snapshot describes the RDB preamble or base file that precedes the commands. It is nil if there was none.
	Snapshot *rdb.Report
	// Skipped lists the skipped commands in order of first occurrence. BLESS SET is skipped even without Skip.
	Skipped []aof.Skipped
	Keys    int64 // selected keys that have not expired, including those counted in Kept
	Left    int64 // keys that Selection excluded
	Added   int64 // keys that were stored, also if ImportAOF has then failed
	Kept    int64 // keys that were not imported because they already existed
	// FailedScripts counts the scripts that raised an error. As in Redis, their earlier writes remain.
	FailedScripts int64
	// AssumedFilters counts the Bloom filters whose parameters depended on the bf-* settings of Redis, which the files
	// do not record. They were created with the store's settings. If Redis had others, run BGREWRITEAOF there, and
	// import the new files.
	AssumedFilters int64
}

// ImportAOF replays Redis append-only files and adds the resulting keys to the store. The path names the
// append-only directory of Redis 7, the manifest in that directory, or the single file of an older Redis. O(size of
// the files).
//
// The commands run on a temporary empty store, so they neither see nor change existing keys, and the imported data
// is in memory twice for a while. When all files have been read, the keys are added as Import adds them. A failed
// import therefore changes nothing, unless ctx is done or the store fails while the keys are being added.
//
// As in redis-server, no key expires during the replay. If the last file ends in the middle of a command or a
// transaction, it is read up to that point; see Report.Cut and aof.Options.Strict. Other corruption is reported as
// a *persist.CorruptionError with the file and offset. A command that is unsupported, that fails, or that selects a
// database which the store lacks is reported as an *aof.CommandError with its name, file and offset, but without
// its values.
//
// Files of Redis 6 and older may contain Lua scripts. To keep other programs small, this package does not link the
// Lua interpreter. A program that imports neither store/resp nor store/script needs this line to run the scripts:
//
//	import _ "github.com/residedb/reside/store/script"
func (s *Store) ImportAOF(ctx context.Context, path string, o AOFOptions) (AOFReport, error) {
	return s.importAOF(ctx, path, o, nil)
}

// importAOF implements ImportAOF. If record is not nil, it is persisted together with data that replaces the store's.
func (s *Store) importAOF(ctx context.Context, path string, o AOFOptions, record *engine.Imports) (AOFReport, error) {
	if err := runner.Check(ctx, s.eng); err != nil {
		return AOFReport{}, err
	}
	switch {
	case s.eng.Replica():
		return AOFReport{}, s.eng.ReplicaError()
	case o.Replace && o.KeepExisting:
		return AOFReport{}, ErrOptions
	}
	wanted, err := o.filter(s.eng.Log())
	if err != nil {
		return AOFReport{}, err
	}
	in, err := aof.Open(path, o.Options)
	if err != nil {
		return AOFReport{}, err
	}
	i := aofImport{ctx: ctx, in: in, opts: o, wanted: wanted}
	i.omitted.Allow = func(name []byte) bool { return o.Skip || o.excludesUnsupported(name) }
	i.omitted.Needs = func(db int, name []byte, kind rdb.Kind) bool {
		return !o.Skip && (wanted == nil || wanted(db, name, kind))
	}
	err = errors.Join(i.run(s.eng), in.Close())
	var counts engine.MergeCounts
	switch {
	case err == nil && o.Replace:
		if record != nil {
			i.temp.SetImports(*record)
		}
		err = durable.Replace(ctx, s.eng, s.manager(), i.temp)
		counts = countReplaced(i.report.Keys, err)
	case err == nil:
		counts, err = durable.MergeTemp(ctx, s.eng, s.manager(), i.temp, o.mergeOptions(o.KeepExisting))
	case i.temp != nil:
		i.temp.Close()
	}
	i.report.Added = counts.Added
	i.report.Kept = counts.Skipped
	return i.report, err
}

// An aofImport holds the state of a running ImportAOF.
type aofImport struct {
	ctx    context.Context
	in     *aof.Reader
	opts   AOFOptions
	temp   *engine.Engine
	report AOFReport

	wanted  func(db int, key []byte, kind rdb.Kind) bool // the selection; nil if it has all keys
	omitted omit.Keys                                    // keys of unsupported types
}

// run loads the files into a temporary engine that is configured like e.
func (i *aofImport) run(e *engine.Engine) error {
	err := i.loadPreamble(e)
	r := newAOFLoader(i)
	for n := 0; err == nil; n++ {
		var commands []aof.Command
		if commands, err = i.in.Next(); err == nil {
			err = r.applyBatch(commands)
		}
		if err == nil && n%1024 == 0 {
			err = i.ctx.Err()
			i.reportProgress(n)
		}
	}
	i.report.Report = i.in.Report()
	i.report.Skipped = r.skipped
	i.report.FailedScripts = r.failedScripts
	if err != io.EOF {
		return err
	}
	if err := i.dropUnwanted(); err != nil {
		return err
	}
	for db := range i.temp.Databases() {
		i.report.Keys += i.temp.Len(db)
	}
	if n := i.report.AssumedFilters; n > 0 {
		e.Log().Emit("bloom", slog.LevelWarn, "Bloom filters imported with assumed settings",
			"count", n, "settings", i.temp.Config().Bloom.String())
	}
	i.reportProgress(0)
	return nil
}

// dropUnwanted deletes from the temporary engine the keys that have expired and those that the selection excludes.
func (i *aofImport) dropUnwanted() (err error) {
	wanted := i.wanted
	tx := i.temp.Begin(engine.Plan{AllKeys: true})
	defer func() { tx.Commit() }()
	now := tx.Now()
	tx.SetNow(replay.NoExpiry) // makes expired keys visible
	var drop []engine.Key
	for db := range i.temp.Databases() {
		err = errors.Join(err, tx.EachEntry(db, func(e *engine.Entry) error {
			switch at := e.Deadline(); {
			case at != 0 && at < now:
			case wanted != nil && !wanted(db, e.Key(), rdb.Kind(e.Kind())):
				i.report.Left++
			default:
				return nil
			}
			drop = append(drop, engine.KeyOf(bytes.Clone(e.Key())).In(db))
			return nil
		}))
	}
	if wanted != nil {
		err = errors.Join(err, tx.DropLibraries())
	}
	for _, k := range drop {
		_, failed := tx.Delete(k)
		err = errors.Join(err, failed)
	}
	return err
}

// loadPreamble creates the temporary engine and loads the RDB preamble into it, if the files have one.
func (i *aofImport) loadPreamble(e *engine.Engine) (err error) {
	p := i.in.Preamble()
	if p == nil {
		i.temp = e.NewTemp()
		return i.ctx.Err()
	}
	(*rdbfile.Reader)(p).SkipFunc(func(s rdbfile.Skipped) bool {
		if i.omitted.AddItem(s) {
			return true
		}
		return s.Key == "" && i.wanted != nil // data without a key is not part of any selection
	})
	i.temp, err = durable.LoadTemp(i.ctx, e, p, managerProgress(i.opts.Progress))
	report := p.Report()
	i.report.Snapshot = &report
	return err
}

// reportProgress reports the number of bytes read so far to the Progress callback, if there is one. To limit the
// rate of reports, it does so only if n, the number of commands replayed, is a multiple of 65,536. Passing 0
// therefore forces a report.
func (i *aofImport) reportProgress(n int) {
	if i.opts.Progress != nil && n%(1<<16) == 0 {
		i.opts.Progress(Progress{Phase: "commands", Done: i.in.Report().Bytes})
	}
}
