package commands

import (
	"context"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// caller acts as one client that runs commands directly on an engine, without a server.
type caller struct {
	eng *engine.Engine
	db  int
}

// prepared is a decoded command and its keys.
type prepared struct {
	row  *command.Named
	call command.Keyed
	keys []engine.Key
}

// prepare decodes line as a call of the command row. It reports false if the arguments are invalid.
func (c *caller) prepare(row *command.Named, line []string) (p prepared, ok bool) {
	call := row.NewCall().(command.Keyed)
	if !row.Spec.CheckArity(len(line)) {
		return p, false
	}
	var w arg.Walker
	var argv [][]byte
	for _, word := range line[row.Meta().NameLen():] {
		argv = append(argv, []byte(word))
	}
	err := call.Decode(&w, argv, c.db)
	return prepared{row, call, w.Keys}, err == nil
}

// run runs p in its own transaction and returns the RESP2 reply. A blocking command waits for at most wait, or
// until ctx is done.
func (c *caller) run(ctx context.Context, p prepared, wait time.Duration) (reply string, err error) {
	var out wire.Writer
	out.Proto = 2
	tx := c.eng.Begin(engine.Plan{Keys: p.keys, AllKeys: p.row.Meta().Flags.Has(command.WholeStore)})
	for err = p.call.Run(tx, &out); err == engine.ErrRestart; err = p.call.Run(tx, &out) {
		tx = tx.Restart()
	}
	if err == engine.ErrEmpty {
		return c.park(ctx, tx, p, wait)
	}
	tx.Commit()
	return string(out.Buf), err
}

func (c *caller) park(ctx context.Context, tx *engine.Tx, p prepared, wait time.Duration) (string, error) {
	var out wire.Writer
	out.Proto = 2
	var result error
	how := p.call.Wait()
	w := &engine.Waiter{Keys: how.Keys, ExtraKeys: how.ExtraKeys, Kind: how.Kind, Try: func(tx *engine.Tx) error {
		result = p.call.Run(tx, &out)
		return result
	}}
	tx.Park(w)
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	select {
	case <-w.Done():
	case <-ctx.Done():
		if c.eng.Cancel(w) {
			return "", engine.ErrEmpty
		}
	}
	return string(out.Buf), result
}

// transaction runs the commands in one transaction, as EXEC does. It commits if commit is set and otherwise rolls
// back.
func (c *caller) transaction(lines []prepared, commit bool) (replies string, errs []error) {
	var keys []engine.Key
	whole := false
	for _, p := range lines {
		keys = append(keys, p.keys...)
		whole = whole || p.row.Meta().Flags.Has(command.WholeStore)
	}
	tx := c.eng.Begin(engine.Plan{Keys: keys, AllKeys: whole, Undo: true})
	for {
		out := wire.Writer{Proto: 2}
		errs = errs[:0]
		for _, p := range lines {
			err := p.call.Run(tx, &out)
			if errs = append(errs, err); err == engine.ErrRestart {
				break
			}
		}
		switch {
		case len(errs) > 0 && errs[len(errs)-1] == engine.ErrRestart:
			tx = tx.Restart()
			continue
		case commit:
			tx.Commit()
		default:
			tx.Rollback()
		}
		return string(out.Buf), errs
	}
}
