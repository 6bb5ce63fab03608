package store

import (
	"context"

	"github.com/residedb/reside/internal/command/replay"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/persist/aof"
)

// aofLoader runs the commands of append-only files on an engine that nobody else uses, and passes over
// some of them if it is asked to.
type aofLoader struct {
	eng          *engine.Engine
	run          *replay.Runner
	file         string // in which the database was selected
	skip         bool
	skipped      []aof.Skipped
	skippedIndex map[string]int // places in skipped
}

func newAOFLoader(e *engine.Engine, skip bool) *aofLoader {
	return &aofLoader{eng: e, run: replay.New(e), skip: skip, skippedIndex: map[string]int{}}
}

// applyBatch runs what was done as one.
func (l *aofLoader) applyBatch(commands []aof.Command) error {
	if len(commands) == 1 {
		return l.apply(nil, commands[0])
	}
	_, err := runner.Run(context.Background(), l.eng, runner.Whole, nil, func(tx *engine.Tx) error {
		for _, c := range commands {
			if err := l.apply(tx, c); err != nil {
				return err
			}
		}
		return nil
	})
	return err
}

// apply runs a command, in a transaction if there is one, which holds the whole store.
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

// maxSkippedNames is how many names are counted apart; all others are "?".
const maxSkippedNames = 1000

// recordSkipped counts a command that is passed over.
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
