package scripting

import (
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/handles"
)

// EngineState is the state that all runtimes of one engine share, whether or not they belong to a server.
type EngineState struct {
	Memory atomic.Int64 // last measured memory of all running scripts, in bytes

	dataOnce    sync.Once
	dataRuntime Runtime   // runs the scripts of DataCaller
	dataCallers sync.Pool // of *Caller
}

// StateOf returns the state of the engine whose users share r.
func StateOf(r *handles.Registry) *EngineState {
	return handles.Load(&r.Scripts, func() *EngineState { return new(EngineState) })
}
