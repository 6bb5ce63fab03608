package store

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/repl/changefeed"
	"github.com/residedb/reside/replicate"
)

// Options of a store. The zero value is useful: memory only, no memory limit.
type Options struct {
	// Databases is how many numbered databases there are, 16 if 0.
	Databases int
	// MaxMemory limits the accounted bytes of all keys, 0 for no limit (Redis: maxmemory).
	// Room is made before a call writes. What is above the limit at any time is less than 1
	// percent and what up to 64 writes add that run at once: less than 2 percent, if values
	// are small beside the limit.
	//
	// Keys that a running transaction or script holds cannot be evicted. Until it ends, the store
	// may exceed the limit by another sixteenth; after that, writes wait for it as long as
	// their context allows. A transaction on up to four keys does not cause such a wait
	// while there are other keys to evict.
	//
	// The process takes up to 3 times as much, as Go lets the heap double between garbage
	// collections (GOGC=100). A debug.SetMemoryLimit of 1.5 times MaxMemory, and what the
	// rest of the program needs, keeps it within 2 times, for some more work of the
	// collector. While the typical size of collections or of strings over 1 KiB drifts, the process can take
	// about 4 times as much, because Go does not move objects and its heap fragments.
	MaxMemory int64
	// Eviction says what happens when MaxMemory is reached.
	Eviction Policy
	// MaxScriptMemory limits the bytes that running Lua scripts and functions may hold. The same limit applies
	// separately to a server's script cache, to the function libraries, and to the undo log of a script or
	// EXEC; see SECURITY.md. The default is twice MaxMemory, between 64 MiB and 1 GiB, and 1 GiB without
	// MaxMemory (CONFIG: script-memory-limit).
	MaxScriptMemory int64
	// Clock replaces the system's clock, for tests. When that is set on, or the machine has
	// slept, what is due since expires within a second; when it is set back, keys live longer
	// by as much, as their deadlines are times of day.
	Clock Clock
	// Seed makes random picks repeatable; 0 draws a seed.
	Seed uint64
	// Follower makes the store one that another store's Replicate changes, and nobody
	// else: reads are served, writes fail with ErrReplica, until Promote. It hides keys
	// whose time has come, and leaves it to its primary to delete and to evict them.
	Follower bool
	// Backlog says how much is kept for the store's own followers, while there are some.
	Backlog replicate.Backlog
	// Durability says how a store that is opened with Open is kept.
	Durability Durability
	// Logger hears of recoveries, disks that fail and get well, slow transactions, and links
	// of replication, those of the store's servers too; never of keys, values or passwords.
	// Nil is silent, except that contained panics go to slog.Default. Its handler is called by a
	// goroutine that holds no lock, and may use the store. Only Open and Close wait for it, a second
	// at most.
	Logger *slog.Logger
	// SlowTransaction is from when on Logger hears of an Update, a View, an EXEC or a script,
	// by the system's clock and with the wait for its keys: 100 ms if 0, never if negative.
	SlowTransaction time.Duration
	// LogScripts lets Logger hear what scripts and functions write by redis.log as well. That
	// is their own text, which may hold keys and values.
	LogScripts bool

	stripes  int  // see Small
	punctual bool // see Small
}

// Policy says which keys are evicted when MaxMemory is reached. It is a uint8 with the methods
//
//	String() string                     // Redis's name: "allkeys-lru"
//	MarshalText() ([]byte, error)       // the same name
//	UnmarshalText(name []byte) error    // for flag.TextVar and files of configuration
//	TracksUse() bool                    // whether it matters when, or how often, keys are used
//	LFU() bool                          // whether uses are counted, for Store.Frequency
type Policy = engine.Policy

// The policies (Redis: maxmemory-policy). Those by TinyLFU are no policies of Redis: what
// is evicted is remembered for a while, so that a key which comes back counts as used as
// often as before. They find more than every other policy where some keys are asked for
// more often than others, also when scans pass between, and take up to 8 bytes a key
// beside MaxMemory.
const (
	NoEviction      = engine.NoEviction      // none: a write that needs room fails with ErrNoMemory
	AllKeysLRU      = engine.AllKeysLRU      // the key that was not used for longest
	AllKeysLFU      = engine.AllKeysLFU      // the key that is used least often
	AllKeysRandom   = engine.AllKeysRandom   // any key
	AllKeysTinyLFU  = engine.AllKeysTinyLFU  // the key that is used least often, by a longer memory
	VolatileLRU     = engine.VolatileLRU     // as AllKeysLRU, among the keys with a time to live
	VolatileLFU     = engine.VolatileLFU     // as AllKeysLFU, among those
	VolatileRandom  = engine.VolatileRandom  // any of those
	VolatileTTL     = engine.VolatileTTL     // the key that expires next
	VolatileTinyLFU = engine.VolatileTinyLFU // as AllKeysTinyLFU, among the keys with a time to live
)

// Clock tells the time and calls back later. redistest.Clock is one that tests move. It is an
// interface with the methods
//
//	Now() time.Time
//	AfterFunc(d time.Duration, f func()) Timer   // calls f in a goroutine of its own once d has passed
type Clock = engine.Clock

// Timer is a pending call of a Clock. It is an interface with the method
//
//	Stop() bool   // cancels the call, and reports false if it was made already
type Timer = engine.Timer

// Store is a set of numbered databases. New makes one.
type Store struct {
	keyspace
	eng         *engine.Engine
	persistence *persistence    // nil for a store in memory only
	origin      *durable.Origin // of one that was opened as of the past
	feed        *changefeed.Feed
	sink        *changefeed.Sink

	repl *repl.Relay
}

// newStore makes the store of an engine, which k keeps unless it is nil.
func newStore(e *engine.Engine, k *persistence, b replicate.Backlog) *Store {
	s := &Store{keyspace: keyspace{&command.Target{Engine: e}}, eng: e, persistence: k}
	history, known := replicate.NewHistory(), false
	if k != nil && replicate.IsHistory(k.manager.History()) {
		history, known = k.manager.History(), true
	}
	s.feed = changefeed.New(e, history, b)
	s.sink = changefeed.NewSink(e, k.managerOrNil(), s.feed, known)
	s.repl = repl.Of(e, k.managerOrNil())
	s.repl.Sink = s.sink
	return s
}

// New makes an empty store that is in memory only; Open one that is kept on disk. It
// starts no goroutine.
func New(o Options) *Store { return newStore(newEngine(o), nil, o.Backlog) }

// Close ends the store's background work, and waits for the calls that are under way. Calls
// after it fail with ErrClosed; so does an Update whose function has not returned, and what
// that did is undone. What was
// written to a store that is kept on disk is there when Close returns nil: in the log, or
// in a last snapshot if there are rules for them. Closing twice is fine.
func (s *Store) Close() error {
	defer s.eng.Log().Close()
	if s.tgt.Far != nil {
		s.tgt.Far.Close()
	}
	s.eng.Close()
	s.repl.Close()
	s.feed.Close()
	if s.persistence == nil {
		return nil
	}
	return s.persistence.close()
}

// Select returns the same store seen through another of its databases. It panics
// if there is no such database.
//
// Redis: SELECT
func (s *Store) Select(db int) *Store {
	mustExist(s.eng, db)
	other := *s
	other.tgt = other.tgt.Of(db)
	return &other
}

func mustExist(e *engine.Engine, db int) {
	if db < 0 || db >= e.Databases() {
		panic(fmt.Sprintf("store: Select(%d): database must be between 0 and %d", db, e.Databases()-1))
	}
}

// DB is where a handle works: a *Store, a *Tx or a *TxView.
type DB interface {
	target() *command.Target
}
