package replay

import (
	"context"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/lua/shebang"
	"github.com/residedb/reside/internal/persist/rdbfile"
	"github.com/residedb/reside/persist/aof"
)

// function replays a FUNCTION subcommand. It stores only the library sources; they are compiled when a function is
// first called.
func (r *Runner) function(ctx context.Context, tx *engine.Tx, argv [][]byte) (err error) {
	if len(argv) < 2 {
		return aof.ErrUnknown
	}
	var change func(*engine.Tx) error
	name := r.Name(argv)
	argv = argv[2:]
	switch {
	case name == "FUNCTION|LOAD" && len(argv) > 0:
		change, err = loadLibraries(argv[len(argv)-1:])
	case name == "FUNCTION|DELETE" && len(argv) == 1:
		change = func(tx *engine.Tx) error {
			_, err := tx.DropLibrary(string(argv[0]))
			return err
		}
	case name == "FUNCTION|FLUSH":
		change = (*engine.Tx).DropLibraries
	case name == "FUNCTION|RESTORE" && len(argv) > 0:
		change, err = restoreLibraries(argv[0], len(argv) > 1 && strings.EqualFold(string(argv[1]), "FLUSH"))
	default:
		return aof.ErrUnknown
	}
	if err != nil {
		return err
	}
	if tx != nil {
		return change(tx)
	}
	_, err = runner.Run(ctx, r.eng, runner.AllKeys, nil, change)
	return err
}

func loadLibraries(sources [][]byte) (change func(*engine.Tx) error, err error) {
	made := make([]*engine.Library, len(sources))
	for i, s := range sources {
		name, err := shebang.Library(s)
		if err != nil {
			return nil, err
		}
		made[i] = &engine.Library{Name: name, Source: slices.Clone(s)}
	}
	return func(tx *engine.Tx) error {
		for _, l := range made {
			if err := tx.PutLibrary(l); err != nil {
				return err
			}
		}
		return nil
	}, nil
}

func restoreLibraries(payload []byte, flush bool) (change func(*engine.Tx) error, err error) {
	sources, err := rdbfile.ReadLibraries(payload)
	if err != nil {
		return nil, err
	}
	load, err := loadLibraries(sources)
	return func(tx *engine.Tx) error {
		if flush {
			if err := tx.DropLibraries(); err != nil {
				return err
			}
		}
		return load(tx)
	}, err
}
