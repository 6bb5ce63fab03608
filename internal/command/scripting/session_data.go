package scripting

import (
	"context"
	"sync"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// DataCaller returns a Caller that runs one script on t's engine without a server. The script can call TIME and the
// data commands, which include PUBLISH. The Caller must be released.
func DataCaller(t *command.Target) *Caller {
	state := StateOf(t.Handles)
	if idle, ok := state.dataCallers.Get().(*Caller); ok {
		return idle
	}
	e := t.Engine
	dataTableOnce.Do(buildDataTable)
	state.dataOnce.Do(func() { state.dataRuntime.Init(context.Background(), e, dataTable, &state.Memory) })
	s := &dataSession{eng: e, calls: make([]command.Call, dataTable.Len())}
	return state.dataRuntime.NewCaller(new(Client), s, &wire.Writer{Proto: 2}, &state.dataCallers)
}

// dataTable is not a sync.OnceValue, whose initializer would link all commands into every program that imports this
// package.
var (
	dataTable     *command.Table
	dataTableOnce sync.Once
)

func buildDataTable() {
	timeDef := command.DefineSession(TimeInfo, (*command.NoArgs).Walk, (*dataSession).time, &reply.Bulks)
	dataTable = command.NewTable(append(command.Defs(), timeDef))
}

// A dataSession is the LocalSession of DataCaller. It does not decide whether a script may write or use more memory:
// the Caller and the Evaluator do that, as they do for a server's LocalSession.
type dataSession struct {
	eng        *engine.Engine
	calls      []command.Call // by command ID; created on first use
	accessTime uint32         // when the batch began, in Unix seconds

	// These fields are valid between Bind and Unbind.
	tx            *engine.Tx
	db            int
	memoryAtBegin int64
	clock         Clock
}

func (s *dataSession) BeginBatch() { s.accessTime = uint32(s.eng.WallMillis() / 1000) }

func (s *dataSession) Bind(tx *engine.Tx, db int) {
	s.tx = tx
	s.db = db
	s.memoryAtBegin = s.eng.Memory()
}

func (s *dataSession) Unbind() {
	s.tx = nil
	s.clock.Reset()
}

func (*dataSession) Authorize(cmd *command.Named, _ [][]byte) error {
	if cmd.Meta().Flags.Has(command.NoScript) {
		return ErrNotForScripts
	}
	return nil
}

func (s *dataSession) Call(tx *engine.Tx, cmd *command.Named, argv [][]byte, w *arg.Walker, out *wire.Writer) error {
	call := s.calls[cmd.ID]
	if call == nil {
		call = cmd.NewCall()
		s.calls[cmd.ID] = call
	}
	if err := call.Decode(w, argv[cmd.Meta().NameLen():], s.db); err != nil {
		return err
	}
	keyed, ok := call.(command.Keyed)
	if !ok {
		return call.(command.SessionCall[*dataSession]).Serve(s, out)
	}
	tx.SetAccessTime(s.accessTime)
	err := keyed.Run(tx, out)
	tx.ResetArena() // the reply is written, and the script may run many more commands
	if err == engine.ErrEmpty {
		keyed.Wait().Null(out)
		return nil
	}
	return err
}

func (s *dataSession) time(command.NoArgs) ([][]byte, error) { return s.clock.Time(s.eng, s.tx), nil }

func (s *dataSession) CheckGrowth(tx *engine.Tx) error {
	return CheckGrowth(s.eng, tx, s.memoryAtBegin)
}

// Without a server there are no settings, users, routing or statistics.

func (*dataSession) BusyThreshold() int64                                  { return DefaultBusyThreshold }
func (*dataSession) Stale() bool                                           { return false }
func (*dataSession) Allowed(*command.Named, [][]byte) bool                 { return true }
func (*dataSession) Admit(*Evaluator) (replica bool, err error)            { return false, nil }
func (*dataSession) BeforeCall(*Evaluator, *command.Named, [][]byte) error { return nil }
func (*dataSession) CountError(*command.Named, bool, string)               {}
func (*dataSession) EndBatch()                                             {}
