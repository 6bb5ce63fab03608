package durable

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// Policy says when the log is synced.
type Policy uint8

// The policies (Redis: appendfsync).
const (
	EverySecond Policy = iota // twice a second; writers wait when a sync is late
	Always                    // before anything that shows a write leaves
	Never                     // when the system likes to
)

// What paces the journal.
const (
	writeDelay         = 10 * time.Millisecond  // a record waits so long for others to be written with it
	syncInterval       = 500 * time.Millisecond // by the policy EverySecond, and so long a sync may take
	flushThreshold     = 256 << 10              // bytes that are not waited with
	defaultMaxBuffered = 32 << 20               // bytes that may wait before writers do
)

// journal is what an engine's records go through on their way to a log.
//
//	transactions ─ Record ▸ │ buffer │ ─ flush ▸ log ─ Sync ▸ disk
//	                          seq        written    durable
//
// Records are copied into a buffer under the keys' locks. Whoever has the turn swaps it
// for an empty one and hands it to the log: a timer some milliseconds after the first
// record, or a writer who waits for the disk. The others who wait meanwhile go with the
// next one, so that all who write at the same time share a sync.
type journal struct {
	eng *engine.Engine // contains panics

	clock       engine.Clock
	policy      atomic.Uint32
	maxBuffered int // most bytes that wait before writers do

	mu            sync.Mutex // a leaf: engine.Journal's lock
	log           *guardedLog
	mapped        mappedLog // log, if it is one
	history       string
	buffer        batch
	spare         batch
	segmentStarts []int64       // positions behind which a segment of the log is to begin
	seq           int64         // of the last record
	now           int64         // when the buffer's first record came, unix ms
	busy          bool          // somebody has the turn
	releaseCh     chan struct{} // closed when he gives it back; nil if nobody waits for that
	state         state
	err           error         // why the state is broken
	overdue       int64         // a record that should have been synced by now, 0 for none
	changeCh      chan struct{} // closed when anything has changed that Admit waits for; nil if it does not
	timersOff     bool
	rebasing      bool // the log has failed on purpose: who waits for it waits on

	syncScheduled  bool           // a timer will sync what is in the buffer, or was written
	writeScheduled bool           // a timer will write the buffer
	activeSyncs    sync.WaitGroup // syncs beside which others write
	blocked        atomic.Bool    // Admit has to look closer
	missed         int64          // the last record that the system has only when the log has written it
	handedOff      atomic.Int64   // the last one that the system has, and with it all before
	written        atomic.Int64   // the last one that the log has
	durable        atomic.Int64   // the last one that is on disk

	onFlush func(error) // told what became of each batch, without a lock
	health  health
}

// state is what becomes of records.
type state uint8

const (
	off       state = iota // numbered only: there is no log
	running                // written
	broken                 // numbered only, as the log has failed; writes are refused
	repairing              // kept for a new segment, behind a snapshot under way; writes are refused
	opening                // the same, but writes go on
)

func newJournal(e *engine.Engine, maxBuffered int) *journal {
	if maxBuffered == 0 {
		maxBuffered = defaultMaxBuffered
	}
	return &journal{eng: e, clock: e.Clock(), maxBuffered: maxBuffered}
}

// batch is some records one behind another.
type batch struct {
	bytes   []byte
	records []recordHeader
	list    []persist.Record // for the log, made when they are written
}

// recordHeader is a record in a batch.
type recordHeader struct {
	seq, clock int64
	end        int // of its effects
}

func (b *batch) add(r engine.Record) {
	b.bytes = append(b.bytes, r.Effects...)
	b.records = append(b.records, recordHeader{r.Seq, r.Clock, len(b.bytes)})
}

// logRecords are the records as the log takes them.
func (b *batch) logRecords() []persist.Record {
	from := 0
	b.list = b.list[:0]
	for _, p := range b.records {
		b.list = append(b.list, persist.Record{Position: p.seq, Clock: p.clock, Effects: b.bytes[from:p.end:p.end]})
		from = p.end
	}
	return b.list
}

// maxRetainedBytes is how many bytes an empty batch keeps room for.
const maxRetainedBytes = 4 << 20

func (b *batch) clear() {
	if cap(b.bytes) > maxRetainedBytes || len(b.records) > maxRetainedBytes/64 {
		*b = batch{}
		return
	}
	clear(b.list)
	b.bytes, b.records = b.bytes[:0], b.records[:0]
}

// Lock is engine.Journal's.
func (j *journal) Lock() { j.mu.Lock() }

// Unlock is engine.Journal's.
func (j *journal) Unlock() { j.mu.Unlock() }

// Now is the time of the buffer's first record: the clock is read once for all that are
// written together. Those that a log is to begin with can wait for minutes: each has its own.
func (j *journal) Now() int64 {
	if len(j.buffer.records) == 0 || j.state != running {
		j.now = j.clock.Now().UnixMilli()
	}
	return j.now
}

// Record puts a record into the buffer.
func (j *journal) Record(r engine.Record) {
	j.seq = r.Seq
	if j.state == off || j.state == broken {
		return
	}
	j.buffer.add(r)
	j.handOff(r)
	if n := len(j.buffer.bytes); n >= j.maxBuffered {
		j.blocked.Store(true)
	}
	if j.state != running {
		return
	}
	if !j.writeScheduled {
		j.writeScheduled = true
		j.after(writeDelay, func() { j.flushIf(func() bool { j.writeScheduled = false; return len(j.buffer.records) > 0 }, false) })
	}
	if !j.syncScheduled && Policy(j.policy.Load()) == EverySecond {
		j.syncScheduled = true
		j.after(syncInterval, j.periodicSync)
	}
	if len(j.buffer.bytes) >= flushThreshold && !j.busy {
		j.acquireLocked()
		go j.eng.Contained(logTask, func() { j.flush(false) })()
	}
}

// after calls f, unless the journal has ended by then. mu is held.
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

// Admit waits for room in the buffer, and for a sync that is late. When the log has
// failed it refuses.
func (j *journal) Admit(ctx context.Context) error {
	if !j.blocked.Load() {
		return nil
	}
	for {
		j.mu.Lock()
		wait, err := j.checkAdmission()
		j.mu.Unlock()
		if wait == nil {
			return err
		}
		if err := waitClosed(ctx, wait); err != nil {
			return err
		}
	}
}

// waitClosed waits for a channel to be closed, or for the end of a context, which is an error.
func waitClosed(ctx context.Context, closed <-chan struct{}) error {
	select {
	case <-closed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// checkAdmission is what a writer has to wait for, or why it cannot go on at all. mu is held.
func (j *journal) checkAdmission() (wait <-chan struct{}, err error) {
	switch {
	case j.state == broken || j.state == repairing:
		return nil, fmt.Errorf("%w: %w", engine.ErrDisk, j.err)
	case j.overdue == 0 && len(j.buffer.bytes) < j.maxBuffered:
		j.blocked.Store(false)
		return nil, nil
	}
	return j.changed(), nil
}

// changed is closed when there is something new. mu is held.
func (j *journal) changed() chan struct{} {
	if j.changeCh == nil {
		j.changeCh = make(chan struct{})
	}
	return j.changeCh
}

// broadcast tells those who wait that they may look again. mu is held.
func (j *journal) broadcast() {
	if j.changeCh != nil {
		close(j.changeCh)
		j.changeCh = nil
	}
}
