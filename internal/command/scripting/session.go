package scripting

import (
	"strconv"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
)

// This file holds the rules that all implementations of Session share. A server applies them to EXEC too.

// DefaultBusyThreshold is the default of busy-reply-threshold, in milliseconds.
const DefaultBusyThreshold = 5000

var (
	errUndoSize = arg.Error{
		Code: "OOM", Kind: engine.ErrOversized,
		Text: "transaction rolled back: its undo log exceeds script-memory-limit",
	}
	errGrowth = arg.Error{
		Code: "OOM", Kind: engine.ErrNoMemory,
		Text: "transaction rolled back: memory use exceeds maxmemory by more than script-memory-limit",
	}
)

// CheckGrowth returns an OOM error if tx, the transaction of a script or EXEC, uses too much memory: either its
// undo log is too large, or it has pushed memory use above maxmemory by more than script-memory-limit. After an
// error the caller must roll tx back. memoryAtBegin is the memory use of e when the script or EXEC began.
func CheckGrowth(e *engine.Engine, tx *engine.Tx, memoryAtBegin int64) error {
	limit := e.ScriptMemory()
	// Undo may keep everything that the transaction deletes, and the log everything that it adds.
	if undo := int64(tx.UndoBytes()); undo > limit && (undo-limit)/2 > e.PeakMemory() {
		return errUndoSize
	}
	maxMemory := e.Config().MaxMemory
	if maxMemory > 0 && tx.Changes() > 0 && e.Memory() > memoryAtBegin && e.Memory()-limit > maxMemory {
		return errGrowth
	}
	return nil
}

// TimeInfo is the metadata of TIME.
var TimeInfo = command.Info{
	Name: "time", Group: "server", Since: "2.6.0", Flags: command.Loading | command.Stale | command.Fast,
	Summary: "Returns the Unix time in seconds and microseconds.",
}

// A Clock implements TIME for one client. The zero value is ready to use.
type Clock struct {
	txMicros int64 // the result of TIME in the current transaction; 0 until the first call
}

// Time returns the reply to TIME. tx is the client's transaction, or nil.
//
// Within a transaction the clock is frozen, so all calls return the same value. The transaction's clock has only
// millisecond precision. The first call therefore reads the current time in microseconds, and clamps it to the
// transaction's millisecond.
func (c *Clock) Time(e *engine.Engine, tx *engine.Tx) [][]byte {
	micros := e.Wall().UnixMicro()
	if tx != nil {
		if c.txMicros == 0 {
			from := tx.Wall() * 1000
			c.txMicros = min(max(micros, from), from+999)
		}
		micros = c.txMicros
	}
	return [][]byte{strconv.AppendInt(nil, micros/1e6, 10), strconv.AppendInt(nil, micros%1e6, 10)}
}

// Reset unfreezes the clock. It must be called at the end of each transaction.
func (c *Clock) Reset() { c.txMicros = 0 }
