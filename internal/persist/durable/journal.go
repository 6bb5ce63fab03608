package durable

import (
	"container/list"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/engine"
)

// Policy specifies when the log is synced to disk.
type Policy uint8

// The sync policies, as in Redis's appendfsync setting.
const (
	EverySecond Policy = iota // sync twice a second; writers block if a sync is overdue
	Always                    // sync before a write is acknowledged or its result is returned
	Never                     // leave syncing to the operating system
)

// Timing and size limits of the journal.
const (
	writeDelay         = 10 * time.Millisecond  // how long a record is buffered so that it can be written with others
	syncInterval       = 500 * time.Millisecond // sync interval of EverySecond, and how long a sync may take
	flushThreshold     = 256 << 10              // buffer size that triggers an immediate flush
	defaultMaxBuffered = 32 << 20               // buffer size at which writers block
)

// A journal buffers the engine's records and writes them to the log, with group commit.
//
//	transactions ─ Record ▸ │ buffer │ ─ flush ▸ log ─ Sync ▸ disk
//	                          seq        written    durable
//
// A transaction adds its record to the buffer while its keys are locked. The goroutine that holds the flush
// lock swaps the buffer for an empty one and writes it to the log. That is either a timer, a few milliseconds after
// the first record, or a writer that waits for the disk. Writers that arrive meanwhile share the next flush and its
// sync.
type journal struct {
	eng *engine.Engine // contains panics

	clock       clocks.Clock
	policy      atomic.Uint32
	maxBuffered int // buffer size in bytes at which writers block

	// Every call on the store loads the fields above and these, but they change only once per flush.
	blocked   atomic.Bool  // Admit must take the slow path
	handedOff atomic.Int64 // the operating system has all records up to this position; see allRecords
	written   atomic.Int64 // last position written to the log
	durable   atomic.Int64 // last position synced to disk
	waived    atomic.Int64 // last position that await has exposed although the log was not running

	// Every record changes these fields, so they do not share a cache line with the others.
	_      [64]byte
	mu     sync.Mutex // also the lock of engine.Journal; guards the fields from here on
	seq    int64      // position of the last record
	buffer batch
	meter  meter
	watch  func(clock int64) // called once, at the next change; see syncAndWatch

	expirations int64 // number of records that have only expired or evicted keys
	_           [64]byte

	log           *guardedLog
	mapped        mappedLog // log, if it implements mappedLog
	history       string
	spare         batch
	segmentStarts []int64 // positions after which a new log segment starts
	now           int64   // time of the buffer's first record, in Unix ms
	busy          bool    // the flush lock is held
	state         state
	err           error // the failure, if the state is broken
	fence         error // why all writes are rejected, or nil
	overdue       int64 // position whose sync is overdue, or 0
	timersOff     bool
	rebasing      bool // the state is broken because of rebase, so waiters keep waiting

	// Each kind of waiter has its own event, so that a flush wakes only the callers that it concerns.
	released   event     // the flush lock is released
	caughtUp   event     // no sync is overdue any more
	changed    event     // the state may have changed; for callers that wait for a snapshot
	heldBack   list.List // of chan struct{}; the callers of Admit, see holdBack
	syncWanted int64     // last position whose sync a caller awaits, or 0 if the running flush has seen it

	idleFlusher atomic.Pointer[flusher] // see lead

	syncScheduled  bool           // a timer will sync the log
	writeScheduled bool           // a timer will flush the buffer
	writeDue       bool           // that timer has fired, and waits for the flush lock
	activeSyncs    sync.WaitGroup // running calls of syncConcurrently
	missed         int64          // last record that was not copied to the memory-mapped tail

	onFlush func(error) // called with the result of each flush, without locks
	health  health
	space   *spaceMonitor // nil if the free disk space is not monitored
	files   *dataFiles    // checked at each sync
}

// A state determines what the journal does with records.
type state uint8

const (
	off       state = iota // there is no log; records are only numbered
	running                // records are written to the log
	broken                 // the log has failed; records are only numbered, and writes are rejected
	repairing              // records are buffered until the current snapshot is durable; writes are rejected
	opening                // like repairing, but writes are accepted
)

func newJournal(e *engine.Engine, maxBuffered int) *journal {
	if maxBuffered == 0 {
		maxBuffered = defaultMaxBuffered
	}
	return &journal{
		eng:         e,
		clock:       e.Clock(),
		maxBuffered: maxBuffered,
		meter:       meter{limit: unlimited},
		files:       new(dataFiles),
	}
}

// lockSpins is the number of times that Lock tries the mutex before it sleeps. It covers about a microsecond.
const lockSpins = 1000

// Lock implements engine.Journal. It spins briefly, because the holder only adds one record, and the caller holds
// its keys. A sync.Mutex does not spin while other goroutines are runnable, as they are under load.
func (j *journal) Lock() {
	for range lockSpins {
		if j.mu.TryLock() {
			return
		}
	}
	j.mu.Lock()
}

// Unlock implements engine.Journal.
func (j *journal) Unlock() { j.mu.Unlock() }

// Now returns the timestamp for the next record, in Unix milliseconds. Records that are flushed together share one
// clock reading until the timer of that flush fires, so it is normally at most writeDelay old. Behind a slow write, or
// while the log is not running, records may be buffered for minutes, so each gets its own reading.
func (j *journal) Now() int64 {
	if len(j.buffer.records) == 0 || !j.writeScheduled || j.writeDue || j.state != running {
		j.now = j.clock.Now().UnixMilli()
	}
	return j.now
}

// Record appends r to the buffer and schedules a flush and a sync as needed. j.mu must be held.
func (j *journal) Record(r engine.Record) {
	// A dropped record counts too. Otherwise await would take its position for a future one, and report no failure to
	// its writer.
	j.seq = r.Seq
	j.now = r.Clock // a transaction that brings its own time has not called Now
	if r.Expired {
		j.expirations++
	}
	if j.watch != nil {
		j.notify(r.Clock)
	}
	if j.state == off || j.state == broken {
		j.miss(r.Seq)
		return
	}
	if fits := j.charge(len(r.Effects)); !fits {
		j.miss(r.Seq)
		return
	}

	// The transaction has made its change and holds its keys, so a full buffer can neither reject nor delay it. Admit
	// holds back the next writers instead.
	j.buffer.add(&r)
	if j.buffer.size >= j.maxBuffered {
		j.blocked.Store(true)
	}

	// A miss must be recorded before Record returns. Otherwise AwaitCommit would see allRecords, and acknowledge a
	// write that a process crash can lose.
	if kept := j.keep(&r); !kept {
		j.miss(r.Seq)
	}

	// While the log waits for a snapshot, the records stay buffered until repair writes them.
	if j.state != running {
		return
	}
	if !j.writeScheduled || !j.syncScheduled || j.buffer.size >= flushThreshold {
		j.schedule()
	}
}

// schedule arranges for the buffer to be flushed and synced. j.mu must be held.
func (j *journal) schedule() {
	if !j.writeScheduled {
		j.writeScheduled = true
		j.after(writeDelay, j.scheduledFlush)
	}

	if !j.syncScheduled && Policy(j.policy.Load()) == EverySecond {
		j.syncScheduled = true
		j.after(syncInterval, j.periodicSync)
	}

	if j.buffer.size >= flushThreshold && !j.busy {
		// The caller holds its keys, so another goroutine does the I/O. Taking the flush lock here keeps the next
		// records from starting one goroutine each.
		j.acquireLocked()
		go j.eng.Contained(logTask, func() { j.flush(false) })()
	}
}

// scheduledFlush writes the buffer when writeDelay has elapsed.
func (j *journal) scheduledFlush() {
	// The flush lock may not be free for a long time; see Now.
	j.mu.Lock()
	j.writeDue = true
	j.mu.Unlock()

	j.flushIf(func() bool {
		// The flag is cleared before the buffer is swapped. Otherwise a record that is added during the write would get
		// no timer, and could stay in the buffer indefinitely.
		j.writeScheduled = false
		j.writeDue = false
		return j.hasPending()
	}, false)
}

// after calls f after the delay d, unless disableTimers has been called by then. j.mu must be held.
func (j *journal) after(d time.Duration, f func()) {
	j.clock.AfterFunc(d, func() {
		j.mu.Lock()
		ended := j.timersOff
		j.mu.Unlock()
		if !ended {
			j.eng.Contained(logTask, f)()
		}
	})
}
