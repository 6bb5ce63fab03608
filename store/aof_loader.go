package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/residedb/reside/internal/command/replay"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/persist/aof"
)

// An aofLoader runs the commands of Redis append-only files on a private engine. If skip is set, it skips commands
// that fail.
type aofLoader struct {
	ctx          context.Context // stops scripts
	eng          *engine.Engine
	run          *replay.Runner
	file         string // the file of the previous command; each file starts in database 0
	skip         bool
	skipped      []aof.Skipped
	skippedIndex map[string]int // maps a command name to its index in skipped

	scripts       replay.Scripts // nil if the program has no Lua interpreter
	failedScripts int64
}

func newAOFLoader(ctx context.Context, e *engine.Engine, skip bool) *aofLoader {
	l := &aofLoader{ctx: ctx, eng: e, run: replay.New(e), skip: skip, skippedIndex: map[string]int{}}
	if replay.NewScripts != nil {
		l.scripts = replay.NewScripts(l.run)
	}
	return l
}

// applyBatch runs a single command, or a script or the commands of a MULTI block as one transaction.
func (l *aofLoader) applyBatch(commands []aof.Command) error {
	if len(commands) == 1 && !replay.IsScript(commands[0].Args) {
		return l.apply(nil, commands[0])
	}
	_, err := runner.Run(context.Background(), l.eng, runner.AllKeys, nil, func(tx *engine.Tx) error {
		for _, c := range commands {
			if err := l.apply(tx, c); err != nil {
				return err
			}
		}
		return nil
	})
	return err
}

// apply runs one command. If tx is not nil, the command runs in that transaction, which has locked the whole store.
func (l *aofLoader) apply(tx *engine.Tx, c aof.Command) error {
	if c.File != l.file {
		l.file = c.File
		l.run.Select(0)
	}
	err := l.do(tx, c.Args)
	if err == nil || err == l.ctx.Err() {
		return err
	}
	name := l.run.Name(c.Args)
	if !l.skip || name == "SELECT" || name == "SWAPDB" || name == "MOVE" {
		err = &aof.CommandError{Place: c.Place, Name: name, Err: err}
		if l.scripts == nil && replay.IsScript(c.Args) {
			err = fmt.Errorf("%w; import package store/script, which adds the Lua interpreter to the program", err)
		}
		return err
	}
	l.recordSkipped(name, c.Place)
	return nil
}

func (l *aofLoader) do(tx *engine.Tx, argv [][]byte) error {
	if l.scripts == nil || !replay.IsScript(argv) {
		return l.run.Do(tx, argv)
	}
	err := l.scripts.Do(l.ctx, tx, argv)
	if errors.As(err, new(replay.ScriptError)) { // Redis also logs scripts that fail
		l.failedScripts++
		return nil
	}
	return err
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
