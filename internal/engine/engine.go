package engine

import (
	"context"
	"math/bits"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/pubsub"
)

// Options of an engine. The zero value is useful.
type Options struct {
	Stripes   int    // a power of two; 64 if 0
	Databases int    // 16 if 0
	Clock     Clock  // SystemClock if nil
	Seed      uint64 // of random picks; 0 draws one
	Replica   bool   // never expires or evicts by itself: expired keys are hidden until the primary's effect comes

	Log         *asynclog.Log // nil is silent
	ExactExpiry bool          // keys and fields are gone at their deadline; in Redis they live through its millisecond
}

// Engine is a set of databases. Its methods may be called from many goroutines.
type Engine struct {
	stripes  []stripe
	seqlocks []Seqlock // of each stripe
	all      []*stripe // the same, in order
	shift    uint      // hash >> shift is the stripe's index
	clock    Clock
	counts   []atomic.Int64 // keys by database
	replica  atomic.Bool    // see Options
	seed     uint64
	closed   atomic.Bool
	failed   atomic.Bool     // see fail; set before closed
	ctx      context.Context // ended by Close
	cancel   context.CancelFunc

	disabledErr error // see Disable

	expiryOffset int64     // 1 if it is ExactExpiry, or else 0
	wall         WallClock // the clock, if it is one

	config atomic.Pointer[Config]

	readStats []readCounters // see counters

	libraries atomic.Pointer[Libraries] // changed while the whole store is held

	journal  journal
	onChange atomic.Pointer[func()] // see OnChange
	diskErr  atomic.Pointer[error]  // see SetDiskError
	replErr  atomic.Pointer[error]  // see SetReplError
	behind   atomic.Bool            // see SetBehind

	relay     atomic.Pointer[Relay]
	keyFilter atomic.Pointer[KeyFilter]     // see SetKeyFilter
	writable  atomic.Bool                   // see AllowWrites
	demoted   bool                          // see Demote; guarded by all stripes
	demotion  atomic.Pointer[chan struct{}] // see Demotion
	finishing bool                          // see Tx.Finish; guarded by all stripes

	onFlushAll atomic.Pointer[func(context.Context) error] // see OnFlushAll

	writePause   atomic.Pointer[chan struct{}] // see PauseWrites
	writePauseMu sync.Mutex                    // of whoever holds writers
	timer        expiryTimer

	tracking tracking

	sharedTxPool sync.Pool    // of *sharer
	rngCount     atomic.Int64 // sources of random numbers that readers have

	waiting       atomic.Int64              // parked waiters
	expiryPaused  atomic.Int64              // how many have called PauseExpiry
	panics        atomic.Int64              // see Recovered
	freed         atomic.Int64              // see FreedLater
	listeners     atomic.Pointer[listeners] // who hears of events
	configMu      sync.Mutex                // of changes to config, listeners and common
	shared        any                       // see Shared
	missListeners atomic.Int64              // how many want to hear of misses
	hub           pubsub.Hub
	notifier      Listener // stands among the listeners as long as messages tell of events
	evictor       evictor
	acks          Acks
	snapshotState

	log *asynclog.Log

	_         [64]byte     // what is often changed stands in a cache line of its own
	memory    atomic.Int64 // bytes of all entries
	peak      atomic.Int64 // the most that they were before they got fewer, see weigh
	_         [64]byte
	cachedNow atomic.Int64 // see lately
	slowPath  atomic.Int64 // how many reasons there are to look twice when a call begins: leases, that the engine is closed, and who hears of misses
	_         [64]byte
}

// New makes an empty engine. It starts no goroutine and no timer.
func New(o Options) *Engine {
	if o.Stripes == 0 {
		o.Stripes = 64
	}
	if o.Databases == 0 {
		o.Databases = 16
	}
	if o.Clock == nil {
		o.Clock = SystemClock{}
	}
	e := &Engine{
		stripes:   make([]stripe, o.Stripes),
		seqlocks:  make([]Seqlock, o.Stripes),
		readStats: newReadCounters(),
		shift:     uint(64 - bits.TrailingZeros(uint(o.Stripes))),
		clock:     o.Clock,
		counts:    make([]atomic.Int64, o.Databases),
		seed:      o.Seed,
		log:       o.Log,
	}
	e.ctx, e.cancel = context.WithCancel(context.Background())
	e.ctx.Done() // the channel belongs to the bubble of synctest that the engine does
	if o.ExactExpiry {
		e.expiryOffset = 1
	}
	e.wall, _ = o.Clock.(WallClock)
	e.notifier = func([]Event) {}
	e.replica.Store(o.Replica)
	e.snapshotSem = make(chan struct{}, 1)
	e.config.Store(DefaultConfig())
	e.timer.init(e)
	for i := range e.stripes {
		s := &e.stripes[i]
		s.index, s.eng, s.tx.eng = int32(i), e, e
		e.all = append(e.all, s)
	}
	return e
}

// Close lets no call begin any more (see CheckBegin), and waits for the transactions and the
// background work under way. It does not wait for code of a user's: what that has done is undone, and it
// finds the engine closed. The engine can still be read by those who are not asked.
func (e *Engine) Close() {
	e.markClosed()
	e.timer.stop()
	for i := range e.stripes {
		s := &e.stripes[i]
		s.lock() // nobody who has begun before has it any more
		l := s.lease.Load()
		s.unlock()
		if l != nil {
			l.revoke()
		}
	}
}

// markClosed refuses new calls and wakes the blocked ones.
func (e *Engine) markClosed() {
	if !e.closed.Swap(true) {
		e.slowPath.Add(1)
		e.cancel()
	}
}

// Done is closed by Close, for those who wait for something else.
func (e *Engine) Done() <-chan struct{} { return e.ctx.Done() }

// Context is ended by Close, for what stands beside the engine and ends with it.
func (e *Engine) Context() context.Context { return e.ctx }

// Closed reports whether Close was called.
func (e *Engine) Closed() bool { return e.closed.Load() }

// Hub has who subscribes to messages.
func (e *Engine) Hub() *pubsub.Hub { return &e.hub }

// Log is where all that works on the engine tells what a program's logger is to hear.
func (e *Engine) Log() *asynclog.Log { return e.log }

// Databases is how many databases there are.
func (e *Engine) Databases() int { return len(e.counts) }

// Len is how many keys a database has, expired ones that are still there
// included. O(1).
func (e *Engine) Len(db int) int64 { return e.counts[db].Load() }

// Now is the clock's time in unix milliseconds.
func (e *Engine) Now() int64 { return e.clock.Now().UnixMilli() }

// Clock is the clock that the engine was made with.
func (e *Engine) Clock() Clock { return e.clock }

func (e *Engine) stripe(hash uint64) *stripe { return &e.stripes[hash>>e.shift] }

// Reseed begins the random picks of transactions that do not read together anew. The transaction holds the whole store.
func (tx *Tx) Reseed(seed uint64) {
	for _, s := range tx.held {
		s.rng = rand.New(rand.NewPCG(seed, uint64(s.index)))
	}
}

// newRand seeds a source of random numbers, a different one for each use: that of
// stripe i, or of the evictor.
func (e *Engine) newRand(use int) *rand.Rand {
	seed := e.seed
	if seed == 0 {
		seed = rand.Uint64()
	}
	return rand.New(rand.NewPCG(seed, uint64(use)))
}
