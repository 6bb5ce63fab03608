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
	eng     *engine.Engine
	run     *replay.Runner
	file    string // in which the database was selected
	skip    bool
	skipped []aof.Skipped
	seen    map[string]int // places in skipped
}

func newAOFLoader(e *engine.Engine, skip bool) *aofLoader {
	return &aofLoader{eng: e, run: replay.New(e), skip: skip, seen: map[string]int{}}
}

// all runs what was done as one.
func (l *aofLoader) all(commands []aof.Command) error {
	if len(commands) == 1 {
		return l.do(nil, commands[0])
	}
	_, err := runner.Run(context.Background(), l.eng, runner.Whole, nil, func(tx *engine.Tx) error {
		for _, c := range commands {
			if err := l.do(tx, c); err != nil {
				return err
			}
		}
		return nil
	})
	return err
}

// do runs a command, in a transaction if there is one, which holds the whole store.
func (l *aofLoader) do(tx *engine.Tx, c aof.Command) error {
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
	l.pass(name, c.Place)
	return nil
}

// mostSkipped is how many names are counted apart; all others are "?".
const mostSkipped = 1000

// pass counts a command that is passed over.
func (l *aofLoader) pass(name string, at aof.Place) {
	i, ok := l.seen[name]
	if !ok && len(l.skipped) >= mostSkipped {
		name = "?"
		i, ok = l.seen[name]
	}
	if !ok {
		i = len(l.skipped)
		l.skipped = append(l.skipped, aof.Skipped{Name: name, First: at})
		l.seen[name] = i
	}
	l.skipped[i].Times++
}
