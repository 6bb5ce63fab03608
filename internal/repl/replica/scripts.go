package replica

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/replay"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/wire"
)

// scripts runs the EVAL commands that primaries of earlier releases put into their streams. It serves as both the
// scripts' lua.Host and their context.
type scripts struct {
	context.Context
	run      *replay.Runner
	in       *lua.Interp
	compiled map[string]*lua.Script

	tx      *engine.Tx
	restart bool
}

// maxCompiled is the number of compiled scripts that are cached.
const maxCompiled = 32

// splitEval splits an EVAL command into its keys and its other arguments.
func splitEval(argv [][]byte) (keys, args [][]byte, err error) {
	if len(argv) < 3 {
		return nil, nil, arg.ErrArity("eval")
	}
	n, ok := arg.ParseInt(argv[2])
	if !ok || n < 0 || n > int64(len(argv)-3) {
		return nil, nil, arg.ErrNotInt
	}
	return argv[3 : 3+n], argv[3+n:], nil
}

func (s *scripts) eval(ctx context.Context, tx *engine.Tx, argv [][]byte) error {
	keys, args, err := splitEval(argv)
	if err != nil {
		return err
	}
	script, err := s.compile(argv[1])
	if err != nil {
		return err
	}
	defer s.run.Select(s.run.DB())
	s.Context, s.tx, s.restart = ctx, tx, false
	if err = s.in.Run(s, s, script, keys, args, &wire.Writer{Proto: 2}); s.restart {
		return engine.ErrRestart
	}
	return err
}

func (s *scripts) compile(source []byte) (script *lua.Script, err error) {
	if s.in == nil || len(s.compiled) == maxCompiled {
		s.in, s.compiled = lua.New(), map[string]*lua.Script{}
	}
	if script = s.compiled[string(source)]; script == nil {
		script, err = lua.Compile(source)
		s.compiled[string(source)] = script
	}
	return script, err
}

func (s *scripts) Err() error {
	if s.restart {
		return engine.ErrRestart
	}
	return s.Context.Err()
}

func (s *scripts) Do(argv [][]byte, _ int) []byte {
	out := wire.Writer{Proto: 2}
	switch err := s.run.Do(s.tx, argv); {
	case err == engine.ErrRestart:
		s.restart = true
	case err != nil:
		out.Error(command.ErrorText(err))
	case len(s.run.Reply()) == 0:
		out.Null()
	default:
		return s.run.Reply()
	}
	return out.Buf
}

func (*scripts) Allowed([][]byte) (bool, error) { return true, nil }
func (*scripts) Log(int, string)                {}
