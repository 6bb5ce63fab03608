package scripting

import (
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/engine"
)

// EngineState is the state that all runtimes of one engine share, whether or not they belong to a server.
type EngineState struct {
	Memory atomic.Int64 // last measured memory of all running scripts, in bytes

	dataOnce    sync.Once
	dataRuntime Runtime   // runs the scripts of DataCaller
	dataCallers sync.Pool // of *Caller

	serversOnce sync.Once
	servers     any
}

// StateOf returns the state of e. It is the only caller of e.Shared, which holds a single value.
func StateOf(e *engine.Engine) *EngineState {
	return e.Shared(func() any { return new(EngineState) }).(*EngineState)
}

// Servers returns the value in which the engine's servers keep their common state. The first call obtains it from
// create.
func (s *EngineState) Servers(create func() any) any {
	s.serversOnce.Do(func() { s.servers = create() })
	return s.servers
}
