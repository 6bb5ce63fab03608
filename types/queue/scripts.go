package queue

import (
	"context"
	"embed"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/bridge/scriptrun"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// This file loads and runs the scripts in the directory lua. They follow these rules:
//
//   - Unless a script adds a job, its first write is a deletion, because a full store rejects a script only if its
//     first write needs memory.
//   - A script stops collecting records after maxBytes, and holds at most two copies of a record, so that every job
//     that Add accepts fits the limit on a script's memory.
//   - A reply is a list of rows.

// Indexes into queue.keys, which are the scripts' KEYS. Package protected declares the keys and their order.
const (
	readyKey = iota
	scheduledKey
	runningKey
	leasesKey
	metaKey
	pausedKey
	uniqueKey // the last key of the fast path
	deadKey
	errorsKey
	deadMetaKey
	stateKey
	limitsKey
)

// base.lua repeats these constants.
const (
	maxBytes  = 1 << 20 // the size of the records after which a call reads or sends no more
	heldScore = 1 << 52 // the score of the jobs that wait for a unique ID; greater scores identify rate limits
)

//go:embed lua/*.lua
var luaFiles embed.FS

// Redis's Lua has no modules, so each script lists the files whose functions it uses before its own.
var (
	addScript          = load(scriptrun.New, "base", "limit", "add_job", "add")
	repeatScript       = load(scriptrun.New, "base", "limit", "add_job", "repeat")
	exchangeScript     = load(scriptrun.New, "base", "record", "read", "write", "limit", "lease", "next_job", "exchange")
	fastExchangeScript = load(scriptrun.New, "base", "record", "exchange_fast")
	cancelScript       = load(scriptrun.New, "base", "record", "read", "write", "limit", "cancel")
	writeDeadScript    = load(scriptrun.New, "base", "record", "read", "write", "dead_write")
	pauseScript        = load(scriptrun.New, "base", "pause")
	listScript         = load(scriptrun.NewReadOnly, "base", "record", "read", "list")
	readDeadScript     = load(scriptrun.NewReadOnly, "base", "record", "read", "dead_read")
	statsScript        = load(scriptrun.NewReadOnly, "base", "record", "read", "stats")
	schedulesScript    = load(scriptrun.NewReadOnly, "base", "schedules")
)

// A script returns a Lua script, which it loads on first use.
type script func() *scriptrun.Script

// load returns the script that consists of the named files.
func load(newScript func(source string) *scriptrun.Script, names ...string) script {
	return sync.OnceValue(func() *scriptrun.Script {
		var source []byte
		for _, name := range names {
			text, err := luaFiles.ReadFile("lua/" + name + ".lua")
			if err != nil {
				panic(err) // the files are embedded
			}
			source = append(source, text...)
		}
		return newScript(string(source))
	})
}

// run runs the script and returns its reply.
func (s script) run(ctx context.Context, db store.DB, keys []string, args ...any) ([]row, error) {
	return scriptrun.RunRows[row](ctx, db, s(), keys, args...)
}

// runRepeatable runs a script that is safe to repeat, and repeats it once if its outcome is unknown. Under
// store.WithSync it does not, because a repetition that changes nothing would not wait for the first write's sync.
func (s script) runRepeatable(ctx context.Context, db store.DB, keys []string, args ...any) ([]row, error) {
	rows, err := s.run(ctx, db, keys, args...)
	if errors.Is(err, command.ErrUnknown) && !engine.WantsSync(ctx) {
		if rows, err := s.run(ctx, db, keys, args...); err == nil {
			return rows, nil
		}
	}
	return rows, err
}

// A runFunc is the method run or runRepeatable of a script.
type runFunc func(ctx context.Context, db store.DB, keys []string, args ...any) ([]row, error)

// walk runs a script whose first argument is the number of records that it may read at once. Large records that follow
// small ones can exceed the script's memory, so after such an error the script runs again, and reads one at a time.
func (q *queue) walk(ctx context.Context, run runFunc, args ...any) ([]row, error) {
	if err := q.checkData(ctx, q.store); err != nil {
		return nil, err
	}
	args = append([]any{maxBatch}, args...)
	rows, err := run(ctx, q.store, q.keys, args...)
	if errors.Is(err, store.ErrNoMemory) || errors.As(err, new(*scripterr.Error)) {
		args[0] = 1
		return run(ctx, q.store, q.keys, args...)
	}
	return rows, err
}

// A row is a part of a script's reply. Most rows alternate between names and values, and the others are a name and a
// list. The methods return the zero value for a missing name.
type row []string

// onlyRow returns the row of a reply that has one.
func onlyRow(rows []row, err error) (row, error) {
	if len(rows) == 0 {
		return nil, err
	}
	return rows[0], err
}

// kind returns the row's first name.
func (r row) kind() string {
	if len(r) == 0 {
		return ""
	}
	return r[0]
}

func (r row) text(name string) string {
	for i := 0; i+1 < len(r); i += 2 {
		if r[i] == name {
			return r[i+1]
		}
	}
	return ""
}

func (r row) flag(name string) bool { return r.text(name) == "1" }

func (r row) number(name string) int64 {
	n, _ := strconv.ParseInt(r.text(name), 10, 64)
	return n
}

func (r row) duration(name string) time.Duration {
	return time.Duration(r.number(name)) * time.Millisecond
}
