// Package evictable warns if a store could evict the keys of a queue, a table or a lock.
package evictable

import (
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
)

// maxSubjects limits the warnings of one store.
const maxSubjects = 64

// A subject is a queue, a table, or all locks. Each gets at most one warning.
type subject struct{ kind, name string }

// A use is the key of a subject.
type use struct {
	name, key string
	hasTTL    bool
}

// rules are the settings that decide which keys a store evicts.
type rules struct {
	config   *engine.Config
	protects bool // the store is Reside's, and protects some keys
}

// evicts reports whether a full store may evict key, which belongs to subj.
func (r rules) evicts(subj subject, key string, hasTTL bool) bool {
	if !r.config.Evicts(hasTTL) {
		return false
	}
	return !r.protects || !r.config.Protects(bytesOf(key), subj.typeOf(key))
}

// typeOf returns the data type of key, which belongs to s.
func (s subject) typeOf(key string) engine.Kind {
	// The user chooses the name of a lock's key, so the name says nothing about its type.
	if s.kind == "lock" {
		return engine.String
	}
	family := protected.Queue
	if s.kind == "table" {
		family = protected.Table
	}
	declared, _ := family.Parse(bytesOf(key))
	return engine.Kind(declared.Kind)
}

func bytesOf(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// warnings is the state of one store.
type warnings struct {
	eng    *engine.Engine
	server atomic.Pointer[rules] // of a remote store; nil until the server has answered
	warned atomic.Pointer[map[subject]use]
	// pending holds the first use of each subject while server is nil.
	pending atomic.Pointer[map[subject]use]
	mu      sync.Mutex // serializes changes; the maps are copied on write
}

// MaxMemory returns the memory limit of the store of t, or 0 if it has none. The limit of a server is that which Warn
// has found, or 0 until then.
func MaxMemory(t *command.Target) int64 {
	e, remote := t.Client()
	if remote == nil {
		return e.Config().MaxMemory
	}
	if known := warningsOf(e).server.Load(); known != nil {
		return known.config.MaxMemory
	}
	return 0
}

// Warn logs a warning if s could evict key, which belongs to the given kind of handle: "queue", "table" or "lock".
// It warns once for each queue or table, and once for all locks. The name is logged unless it is empty; the key is not.
//
// Warn does not block, and after its first call for a subject it does not allocate. A remote store is asked for its
// settings once, in the background.
func Warn(s bridge.Store, kind, name, key string, hasTTL bool) {
	t := bridge.Target(s)
	e, remote := t.Client()
	if !e.Log().Enabled(slog.LevelWarn) {
		return
	}
	subj := subject{kind: kind}
	if kind != "lock" {
		subj.name = name
	}
	r := rules{e.Config(), true}
	if remote == nil && !r.config.Evicts(hasTTL) {
		return
	}
	w := warningsOf(e)
	if remote != nil {
		known := w.server.Load()
		if known == nil {
			if !covers(&w.pending, subj) {
				w.await(remote, t.DB, subj, use{name, key, hasTTL})
			}
			return
		}
		r = *known
	}
	if r.evicts(subj, key, hasTTL) && !covers(&w.warned, subj) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.warn(r, subj, name)
	}
}

func warningsOf(e *engine.Engine) *warnings {
	v := e.EvictionWarnings()
	if v.Load() == nil {
		v.CompareAndSwap(nil, &warnings{eng: e})
	}
	return v.Load().(*warnings)
}

// covers reports whether the map contains subj, or is full.
func covers(p *atomic.Pointer[map[subject]use], subj subject) bool {
	m := p.Load()
	if m == nil {
		return false
	}
	_, ok := (*m)[subj]
	overLimit := subj.name != "" && len(*m) >= maxSubjects
	return ok || overLimit
}

// add adds subj to a copy of the map, and reports whether it did. The caller must hold warnings.mu.
func add(p *atomic.Pointer[map[subject]use], subj subject, u use) bool {
	if covers(p, subj) {
		return false
	}
	m := map[subject]use{subj: u}
	if old := p.Load(); old != nil {
		maps.Copy(m, *old)
	}
	p.Store(&m)
	return true
}

// warn logs the warning about subj, unless it has been logged. The caller must hold w.mu.
func (w *warnings) warn(r rules, subj subject, name string) {
	if !add(&w.warned, subj, use{}) {
		return
	}
	remedy := "set maxmemory-policy to noeviction"
	switch {
	case r.protects:
		remedy = "add a pattern for its keys to the option NoEvict (CONFIG: no-evict-keys)"
	case subj.kind != "lock" && r.config.Evicts(false):
		remedy += " or a volatile policy"
	}
	var args []any
	if name != "" {
		args = append(args, subj.kind, name)
	}
	args = append(args, "policy", r.config.Policy.String(), "remedy", remedy)
	message := subj.kind + ": the store can evict the " + subj.kind + "'s keys when its memory is full"
	w.eng.Log().Emit(message+subj.name, slog.LevelWarn, message, args...)
}
