package store

import (
	"context"

	"github.com/residedb/reside/internal/command/replay"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/persist/aof"
)

// An aofLoader runs the commands of Redis append-only files on a private engine. If skip is set, it skips commands
// that fail.
type aofLoader struct {
	eng          *engine.Engine
	run          *replay.Runner
	file         string // the file of the previous command; each file starts in database 0
	skip         bool
	skipped      []aof.Skipped
	skippedIndex map[string]int // maps a command name to its index in skipped
}

func newAOFLoader(e *engine.Engine, skip bool) *aofLoader {
	return &aofLoader{eng: e, run: replay.New(e), skip: skip, skippedIndex: map[string]int{}}
}

// applyBatch runs a single command, or the commands of a MULTI block as one transaction.
func (l *aofLoader) applyBatch(commands []aof.Command) error {
	if len(commands) == 1 {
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
	err := l.run.Do(tx, c.Args)
	if err == nil {
		return nil
	}
	name := l.run.Name(c.Args)
	if !l.skip || name == "SELECT" || name == "SWAPDB" || name == "MOVE" {
		return &aof.CommandError{Place: c.Place, Name: name, Err: err}
	}
	l.recordSkipped(name, c.Place)
	return nil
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
