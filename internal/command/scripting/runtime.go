package scripting

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/wire"
)

// A Runtime holds the scripting state of one server. It is safe for concurrent use after Init.
type Runtime struct {
	Registry // of the server's engine
	Cache    Cache
	Yields   bool // a busy script is stopped if another caller waits for it; must be set before the first script
	// YieldAfter replaces a higher busy threshold for Yields, so that a client cannot turn that off. It is in
	// milliseconds, and is set like Yields.
	YieldAfter int64

	ctx    context.Context // canceled when the server closes
	table  *command.Table
	memory *atomic.Int64 // measured bytes of all running scripts of the engine
	random lua.Random    // one sequence for all scripts and functions, as in Redis

	idle    sync.Pool // of *Evaluator, for scripts
	created atomic.Int32

	numBusy       atomic.Int32 // len(busy)
	mu            sync.RWMutex // guards the fields below
	busy          []*Evaluator // evaluators that have exceeded busy-reply-threshold
	notBusy       context.Context
	cancelNotBusy context.CancelCauseFunc
}

// Init prepares r to run scripts that call the commands in table. Canceling ctx aborts running scripts.
// All runtimes of an engine must share the memory counter.
func (r *Runtime) Init(ctx context.Context, eng *engine.Engine, table *command.Table, memory *atomic.Int64) {
	r.ctx = ctx
	r.eng = eng
	r.table = table
	r.memory = memory
}

// RegistryOf returns the registry of the engine on which c's scripts run.
func (r *Runtime) RegistryOf(c *Client) *Registry { return cmp.Or(c.Shard, &r.Registry) }

// Interpreters returns the number of interpreters that r has created for scripts.
func (r *Runtime) Interpreters() int { return int(r.created.Load()) }

// A Session executes commands on behalf of one client's scripts. Its methods are called by the goroutine that runs
// the script.
type Session interface {
	// Stale reports whether the server is a replica that must not serve its stale data to this client.
	Stale() bool
	// BusyThreshold returns the current busy-reply-threshold in milliseconds.
	BusyThreshold() int64
	// Admit is called once before a script runs, and may update the Client's WriteErr and OOM.
	// An error rejects the script. If replica is true, the script's writes fail with engine.ErrReplica.
	Admit(e *Evaluator) (replica bool, err error)
	// Authorize returns an error if scripts may not call cmd, or if the client's user may not make the call.
	Authorize(cmd *command.Named, argv [][]byte) error
	// Allowed reports whether the client's user may make the call.
	Allowed(cmd *command.Named, argv [][]byte) bool
	// BeforeCall is called with the full command line before each Call. An error rejects the command.
	BeforeCall(e *Evaluator, cmd *command.Named, argv [][]byte) error
	// Call decodes the command line with w, executes the command in tx without blocking, and writes the reply to out.
	Call(tx *engine.Tx, cmd *command.Named, argv [][]byte, w *arg.Walker, out *wire.Writer) error
	// CheckGrowth is called after each command. An error aborts the script because tx uses too much memory.
	CheckGrowth(tx *engine.Tx) error
	// CountError records an error reply in the statistics. cmd is nil if the command is unknown, and ran is
	// false if it was rejected.
	CountError(cmd *command.Named, ran bool, text string)
}

// A Client holds the scripting state of one client. The zero value is ready to use. Kill, RunsScript and HasWritten
// may be called concurrently; everything else belongs to the client's goroutine.
type Client struct {
	WriteErr error // the reason why scripts may not write, or nil
	OOM      bool  // maxmemory is reached and nothing can be evicted

	Shard *Registry      // of the cluster shard on which the next script runs; nil for the runtime's engine
	Table *command.Table // the commands that scripts can call; nil for the runtime's table

	remote  bool  // the script runs in a remote transaction, whose engine has only some keys
	lastErr error // the error of the last command that failed in a script
	state   runState
	call    runningCall
}

// AwaitMemory evicts keys to make room before a script that may write. It records any failure in c instead of
// returning it, because the script may still be allowed to start. It sets c.OOM if not enough memory can be freed,
// and c.WriteErr if ctx is done while eviction waits for another transaction.
func (c *Client) AwaitMemory(ctx context.Context, eng *engine.Engine) {
	err := runner.Overcommit(ctx, eng, eng.AwaitMemory(ctx))
	c.OOM = err == engine.ErrNoMemory
	if !c.OOM {
		c.WriteErr = err
	}
}

// A Job is one invocation of a script or a function.
type Job struct {
	Script   *lua.Script
	Function *Function // nil for a script
	ReadOnly bool      // invoked by EVAL_RO, EVALSHA_RO or FCALL_RO
	Keys     []engine.Key
	Args     [][]byte
}

// Buffers that have grown beyond these sizes are not pooled.
const (
	maxPooledBytes = 64 << 10
	maxPooledArgs  = 1 << 10
)

// Acquire returns an evaluator that runs job for a client and writes the reply to result.
// The caller must pass it to Release.
func (r *Runtime) Acquire(client *Client, s Session, job Job, result *wire.Writer) (evaluator *Evaluator, err error) {
	if job.Function != nil {
		evaluator, err = job.Function.library.acquire(r.eng)
	} else if idle, _ := r.idle.Get().(*Evaluator); idle != nil {
		evaluator = idle
	} else {
		evaluator = &Evaluator{in: lua.New()}
		r.created.Add(1)
	}
	if err != nil {
		return nil, err
	}
	if evaluator.out.Limit == nil {
		evaluator.out.Limit = evaluator.replyLimit
	}
	evaluator.Context = r.ctx
	evaluator.rt = r
	evaluator.client = client
	evaluator.session = s
	evaluator.job = job
	evaluator.result = result
	evaluator.walker.InScript = true
	evaluator.in.ShareRandom(&r.random)
	evaluator.in.SetRedisVersion(r.version.Load())
	evaluator.in.SetMemory(int(r.eng.ScriptMemory()))
	client.state.begin(job.Function != nil)
	if job.Function != nil {
		client.call.set(job, r.eng.Clock().Now())
	}
	return evaluator, nil
}

// Release ends the script or function call that evaluator was acquired for, and keeps its interpreter for reuse.
func (r *Runtime) Release(evaluator *Evaluator) {
	if evaluator.job.Function != nil {
		evaluator.client.call.set(Job{}, time.Time{})
	}
	evaluator.client.state.end()
	if evaluator.busyOn != nil {
		r.unmarkBusy(evaluator)
	}
	r.memory.Add(-evaluator.liveMemory)
	f := evaluator.job.Function
	registry := r.RegistryOf(evaluator.client)
	if evaluator.running {
		if f != nil {
			f.library.memory.Add(-evaluator.libraryMemory)
		}
		return // a panic has left the interpreter in an unknown state
	}
	evaluator.out.Release(maxPooledBytes)
	out := evaluator.out
	keys := evaluator.keys
	walker := evaluator.walker
	*evaluator = Evaluator{in: evaluator.in, loaded: evaluator.loaded, libraryMemory: evaluator.libraryMemory}
	if len(keys) <= maxPooledArgs {
		evaluator.out = out
		evaluator.keys = keys
		evaluator.walker = walker
	}
	if f != nil {
		f.library.release(registry, evaluator)
		return
	}
	r.idle.Put(evaluator)
}

// replyError converts an interpreter error, whose text begins with an error code, to an error reply.
func replyError(err error) error {
	code, text, _ := strings.Cut(err.Error(), " ")
	return arg.Error{Code: code, Text: text, Kind: err}
}
