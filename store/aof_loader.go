package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/replay"
	"github.com/residedb/reside/internal/command/replay/omit"
	"github.com/residedb/reside/internal/ds/bloom"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/persist/aof"
	"github.com/residedb/reside/persist/rdb"
)

// An aofLoader runs the commands of Redis append-only files on a private engine. If skip is set, it skips commands
// that fail.
type aofLoader struct {
	ctx          context.Context // stops scripts
	eng          *engine.Engine
	run          *replay.Runner
	file         string // the file of the previous command; each file starts in database 0
	skip         bool
	selective    bool       // only some keys are imported
	omitted      *omit.Keys // keys of unsupported types
	skipped      []aof.Skipped
	skippedIndex map[string]int // maps a command name to its index in skipped

	scripts       replay.Scripts // nil if the program has no Lua interpreter
	failedScripts int64
}

func newAOFLoader(i *aofImport) *aofLoader {
	l := &aofLoader{
		ctx: i.ctx, eng: i.temp, run: replay.New(i.temp), skippedIndex: map[string]int{},
		skip: i.opts.Skip, selective: i.wanted != nil, omitted: &i.omitted,
	}
	l.run.Bloom = func(a *command.BloomArgs) (bloom.Params, error) {
		i.report.AssumedFilters++
		return a.With(l.eng.Config().Bloom), nil
	}
	if replay.NewScripts != nil {
		l.scripts = replay.NewScripts(l.run)
	}
	return l
}

// applyBatch runs a single command, or a script or the commands of a MULTI block as one transaction.
func (l *aofLoader) applyBatch(commands []aof.Command) error {
	if len(commands) == 1 && !l.needsTx(commands[0].Args) {
		return l.apply(nil, commands[0])
	}
	_, err := runner.Run(l.ctx, l.eng, runner.AllKeys, nil, func(tx *engine.Tx) error {
		for _, c := range commands {
			if err := l.apply(tx, c); err != nil {
				return err
			}
		}
		return nil
	})
	return err
}

// needsTx reports whether the command argv needs a transaction even outside a MULTI block.
func (l *aofLoader) needsTx(argv [][]byte) bool {
	return replay.IsScript(argv) || l.omitted.Affects(argv) || omit.Writes(argv)
}

// apply runs one command. If tx is not nil, the command runs in that transaction, which has locked the whole store.
func (l *aofLoader) apply(tx *engine.Tx, c aof.Command) error {
	if c.File != l.file {
		l.file = c.File
		l.run.Select(0)
	}
	err := l.do(tx, c.Args)
	l.omitted.Commit()
	switch {
	case err == nil && replay.Blesses(c.Args):
		l.recordSkipped(l.run.Name(c.Args), c.Place)
		return nil
	case err == omit.ErrSkipped && !l.skip: // the key is not selected
		return nil
	case err == nil, err == l.ctx.Err():
		return err
	}
	name := l.run.Name(c.Args)
	changesDatabase := name == "SELECT" || name == "SWAPDB" || name == "MOVE"
	if !l.skip || (changesDatabase && err != omit.ErrSkipped) {
		err = &aof.CommandError{Place: c.Place, Name: name, Err: err}
		if u, ok := errors.AsType[*rdb.UnsupportedError](err); ok {
			u.File = c.File
			u.Offset = c.Offset
			err = fmt.Errorf("%w: the key %q of database %d is %s, which is not supported", err, u.Key, u.DB, u.What)
		}
		if l.scripts == nil && replay.IsScript(c.Args) {
			err = fmt.Errorf("%w; import package store/script, which adds the Lua interpreter to the program", err)
		}
		return err
	}
	l.recordSkipped(name, c.Place)
	return nil
}

func (l *aofLoader) do(tx *engine.Tx, argv [][]byte) error {
	switch {
	case l.omitted.Affects(argv):
		return l.omitted.Do(l.ctx, l.run, tx, argv)
	case l.scripts == nil || !replay.IsScript(argv):
		err := l.run.Do(l.ctx, tx, argv)
		if err == aof.ErrUnknown && l.omit(tx, argv) && !l.skip { // with skip, the caller counts the command
			return nil
		}
		return err
	}
	err := l.scripts.Do(l.ctx, tx, argv)
	if errors.As(err, new(replay.ScriptError)) { // Redis also logs scripts that fail
		l.failedScripts++
		return nil
	}
	return err
}

// omit reports whether the unknown command argv affects only keys that may be omitted, and records those keys.
func (l *aofLoader) omit(tx *engine.Tx, argv [][]byte) bool {
	if !omit.Writes(argv) {
		return l.selective && omit.DefinesIndex(argv)
	}
	var keys []engine.Key
	for _, name := range omit.WrittenKeys(argv) {
		keys = append(keys, engine.KeyOf(name).In(l.run.DB()))
	}
	return len(keys) > 0 && l.omitted.Skip(tx, keys) == nil
}

// maxSkippedNames is the number of distinct skipped commands that are counted by name. Any others are counted as
// "?".
const maxSkippedNames = 1000

// recordSkipped counts a skipped command and remembers where it first occurred.
func (l *aofLoader) recordSkipped(name string, at aof.Place) {
	i, ok := l.skippedIndex[name]
	if !ok && len(l.skipped) >= maxSkippedNames {
		name = "?"
		i, ok = l.skippedIndex[name]
	}
	if !ok {
		i = len(l.skipped)
		l.skipped = append(l.skipped, aof.Skipped{Name: name, First: at})
		l.skippedIndex[name] = i
	}
	l.skipped[i].Times++
}
