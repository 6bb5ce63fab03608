package store

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/replicate"
)

// Options configure a store. The zero value is an in-memory store without a memory limit.
type Options struct {
	// Databases is the number of databases. The default is 16.
	Databases int
	// MaxMemory limits the accounted size of all keys and values, in bytes (Redis: maxmemory). Keys are evicted
	// before a write runs. The store can exceed the limit by less than 1 percent plus the data of up to 64
	// concurrent writes, which is under 2 percent if values are small relative to the limit. A queue's handlers may
	// exceed it further; see store/LIMITS.md.
	//
	// Keys that a running transaction or script has reserved cannot be evicted. If it has reserved all evictable keys,
	// the store may exceed the limit by another sixteenth until it ends; beyond that, writes wait for it as long as
	// their context allows.
	//
	// The process needs more than MaxMemory, for garbage and free blocks: about 1.5 times as much for a large cache of
	// strings, and over 2 times if the store is small or the process is overloaded; see store/README.md. To bound that, at
	// the cost of more collection work, call debug.SetMemoryLimit with 1.5 times MaxMemory plus the needs of the rest of
	// the program. While the typical size of collections, or of strings over 4 KiB, is shifting, the process can use
	// about 3 times MaxMemory, because Go does not move objects and its heap fragments.
	//
	// A limit that is too low for any key, such as 1, rejects every write that adds data, even to an empty store.
	// The default is no limit.
	MaxMemory int64
	// Eviction selects the keys to evict when MaxMemory is reached. The default is NoEviction.
	Eviction Policy
	// NoEvict lists glob patterns, as for Keys, of keys that are never evicted, such as "config:*". They apply to all
	// databases (CONFIG: no-evict-keys). The keys of queues and tables, held locks and their fencing token counters are
	// always protected. A protected key still expires, and counts toward MaxMemory. If only protected keys remain,
	// writes that add data fail with ErrNoMemory. The default is no patterns.
	NoEvict []string
	// MaxScriptMemory limits the bytes that running Lua scripts and functions may hold. The same limit applies
	// separately to a server's script cache, to the function libraries, and to the undo log of a script or
	// EXEC; see store/LIMITS.md. The default is twice MaxMemory, between 64 MiB and 1 GiB, and 1 GiB without
	// MaxMemory (CONFIG: script-memory-limit).
	MaxScriptMemory int64
	// MaxTableHistory limits the bytes of the changes that the store retains for the snapshots, Changes loops and
	// committed reads of all tables (package types/table). They do not count toward MaxMemory. Beyond the limit, the
	// reader that is furthest behind fails with table.ErrHistoryLost; no write fails or waits. The default is 64 MiB.
	MaxTableHistory int64
	// Clock replaces the system clock, for tests. The default is the system clock.
	//
	// If the system clock jumps forward or the machine wakes from sleep, overdue keys expire within one second. If
	// it jumps backward, keys live that much longer, because expiration times are wall-clock times.
	Clock Clock
	// Seed makes the choices of RandomKey, and those among up to 10,000 elements of a collection, the same in every
	// run. They then take O(n) time. Eviction and the order of unordered results still vary. The default is a random
	// seed.
	Seed uint64
	// Follower makes the store a read-only replica that is changed only by replication. Writes fail with ErrReplica
	// until Promote is called. Reads fail with ErrNotSynced until the first sync, unless the store was opened with data.
	// A follower hides expired keys, but leaves deleting and evicting keys to its primary. The default is false.
	Follower bool
	// Backlog limits the records that the store retains in memory while it has followers. The defaults are
	// described at replicate.Backlog.
	Backlog replicate.Backlog
	// Durability has the options of a store opened with Open or OpenBackend. Set its fields directly, as in
	// Options{Sync: SyncAlways}. For New, they must be zero. In a configuration file, they are nested under this name.
	Durability `json:"Durability" toml:"Durability" yaml:"durability"`
	// Logger receives messages about recovery, disk failures and their end, slow transactions and replication
	// links, including those of the store's servers. Messages never contain keys, values or passwords. The handler
	// is called from a goroutine that holds no lock, so it may use the store. Open and Close wait for it, for at
	// most a second. A logger with slog.DiscardHandler turns logging off. The default is to send errors, and the
	// warnings that call for action, to slog.Default; see store/MONITORING.md.
	Logger *slog.Logger
	// SlowTransaction is the duration above which an Update, a View, an EXEC or a script is logged as slow. It is
	// measured by the system clock and includes the wait for locks. A negative value disables these messages. The
	// default is 100 ms with a Logger, and otherwise no timing.
	SlowTransaction time.Duration
	// LogScripts also sends the output of redis.log in scripts and functions to the log. That output is the script's
	// own text, and may contain keys and values. The default is false.
	LogScripts bool

	optionsRef //nolint:unused // only package bridge calls its method
}

// A Policy selects the keys to evict when MaxMemory is reached.
type Policy uint8

// String returns Redis's name of the policy, such as "allkeys-lru".
func (p Policy) String() string { return engine.Policy(p).String() }

// MarshalText implements [encoding.TextMarshaler]. It returns the same name as String.
func (p Policy) MarshalText() ([]byte, error) { return engine.Policy(p).MarshalText() }

// UnmarshalText implements [encoding.TextUnmarshaler], for flag.TextVar and configuration files. It accepts the names
// that String returns.
func (p *Policy) UnmarshalText(name []byte) error { return (*engine.Policy)(p).UnmarshalText(name) }

// LFU reports whether the policy counts accesses, as [Store.Frequency] requires.
func (p Policy) LFU() bool { return engine.Policy(p).LFU() }

// The eviction policies (Redis: maxmemory-policy). Redis does not have the TinyLFU policies. They remember evicted
// keys for a while, so that a key that returns regains its access frequency. When some keys are more popular than
// others, they have a higher hit ratio than the other policies, even if scans intervene. They use up to 8 bytes per
// key in addition to MaxMemory.
const (
	NoEviction      Policy = Policy(engine.NoEviction)      // a write that needs memory fails with ErrNoMemory
	AllKeysLRU      Policy = Policy(engine.AllKeysLRU)      // evicts the least recently used key
	AllKeysLFU      Policy = Policy(engine.AllKeysLFU)      // evicts the least frequently used key
	AllKeysRandom   Policy = Policy(engine.AllKeysRandom)   // evicts a random key
	AllKeysTinyLFU  Policy = Policy(engine.AllKeysTinyLFU)  // like AllKeysLFU, but remembers evicted keys' frequencies
	VolatileLRU     Policy = Policy(engine.VolatileLRU)     // like AllKeysLRU, among the keys with a TTL
	VolatileLFU     Policy = Policy(engine.VolatileLFU)     // like AllKeysLFU, among the keys with a TTL
	VolatileRandom  Policy = Policy(engine.VolatileRandom)  // like AllKeysRandom, among the keys with a TTL
	VolatileTTL     Policy = Policy(engine.VolatileTTL)     // evicts the key that expires next
	VolatileTinyLFU Policy = Policy(engine.VolatileTinyLFU) // like AllKeysTinyLFU, among the keys with a TTL
	AllKeysLRM      Policy = Policy(engine.AllKeysLRM)      // evicts the least recently modified key, ignoring reads
	VolatileLRM     Policy = Policy(engine.VolatileLRM)     // like AllKeysLRM, among the keys with a TTL
)

// A Clock provides the current time and timers. Tests can use redistest.Clock, which they advance manually. Its
// methods are called concurrently.
type Clock interface {
	// Now returns the current time.
	Now() time.Time
	// AfterFunc calls f in its own goroutine after d has elapsed.
	AfterFunc(d time.Duration, f func()) Timer
}

// A Timer is a pending call scheduled by a [Clock].
type Timer interface {
	// Stop cancels the call. It returns false if the call has already been made.
	Stop() bool
}

// A Store is a set of numbered databases, of which one is selected. Create one with [New] or [Open]. It is safe for
// concurrent use.
type Store struct {
	keyspace
	storeRef
	eng       *engine.Engine
	origin    *durable.Origin // set only for a store returned by OpenPast or OpenReadOnly
	recovered *Recovered      // set only for a store returned by OpenReadOnly
}

// newStore returns a Store without persistence for the engine e. b configures the replication backlog.
func newStore(e *engine.Engine, b replicate.Backlog) *Store {
	target := &command.Target{Engine: e, Handles: new(handles.Registry)}
	s := &Store{keyspace: keyspaceOf(target), storeRef: bridge.NewStoreRef(e, b), eng: e}
	s.enableReclaim()
	return s
}

// New returns an empty store without persistence. Use [Open] for a persistent one. New starts no goroutine.
//
// If o is invalid, or sets a field of [Durability], every call of the store fails with ErrOptions.
func New(o Options) *Store {
	if remote := bridge.OptionsOf(&o).Remote; remote != nil {
		return newRemote(remote)
	}
	if err := o.checkInMemory("store.New"); err != nil {
		return newInvalid(o, err)
	}
	e := newEngine(o)
	if o.Follower {
		e.ExpectFirstSync()
	}
	return newStore(e, o.Backlog)
}

// newInvalid returns a store whose calls fail with err, the reason why o is invalid.
func newInvalid(o Options, err error) *Store {
	e := newEngine(Options{Databases: max(o.Databases, 0), Clock: o.Clock, Logger: o.Logger})
	s := newStore(e, replicate.Backlog{})
	e.Disable(err)
	return s
}

// Close stops the store's background work and waits for calls in progress. Later calls fail with ErrClosed. So does
// an Update whose function has not yet returned, and its changes are rolled back.
//
// If Close returns nil for a persistent store, all writes are on disk: in the append log, or in a final snapshot if
// the store has save rules. Close may be called more than once.
//
// With Options.Backup, Close spends up to five seconds on uploading the last writes and marking the backup as closed.
// If that fails, the store is closed all the same, and the error matches ErrBackupIncomplete.
//
// If the next Open would have to replay a long log, Close then spends up to five seconds on a snapshot, unless
// Options.NoCloseSnapshot is set. That snapshot deletes no history, and its failure is only logged.
func (s *Store) Close() error {
	defer s.eng.Log().Close()
	if s.target().Remote != nil {
		s.target().Remote.Close()
	}
	return bridge.Close(s)
}

// Select returns a view of the same store in which database db is selected. It panics if db is out of range.
//
// Redis: SELECT
func (s *Store) Select(db int) *Store {
	mustExist(s.eng, db)
	other := *s
	other.keyspace = keyspaceOf(s.target().WithDB(db))
	return &other
}

func mustExist(e *engine.Engine, db int) {
	if db < 0 || db >= e.Databases() {
		panic(fmt.Sprintf("store: Select(%d): database must be between 0 and %d", db, e.Databases()-1))
	}
}

// A DB is the database that a handle operates on: a *Store, a *Tx or a *TxView.
type DB interface {
	database
}
