package bridge

import (
	"errors"
	"io"
	"sync"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/repl/changefeed"
	"github.com/residedb/reside/replicate"
)

// A Store is a *store.Store.
type Store interface {
	DB
	parts() *parts
}

// A StoreRef makes a DB that embeds it a Store.
type StoreRef struct{ shared *parts }

// parts holds the components of a store, which its views of all databases share.
//
// The optional ones are in interfaces. The linker retains the methods of all types that the fields of a store lead to,
// so a field of a concrete type would link the log, snapshots and replication into every program.
type parts struct {
	engine      *engine.Engine
	backlog     replicate.Backlog
	start       int64     // the engine's position when the store was created
	persistence io.Closer // a *persistence, or nil if the store is in memory only

	mu          sync.Mutex
	replication interface{ close() } // a *replication, or nil until it is needed
	closed      bool
}

type persistence struct {
	manager *durable.Manager
	close   func() error
}

func (p *persistence) Close() error { return p.close() }

type replication struct {
	feed *changefeed.Feed
	node *repl.Node
}

func (r *replication) close() {
	r.node.Close()
	r.feed.Close()
}

// NewStoreRef returns a StoreRef for a store in memory.
func NewStoreRef(e *engine.Engine, backlog replicate.Backlog) StoreRef {
	return StoreRef{&parts{engine: e, backlog: backlog, start: e.Position()}}
}

func (r StoreRef) parts() *parts { return r.shared } //nolint:unused // it makes store.Store implement Store

// SetPersistence makes the new store s persistent. [Close] closes m, and then the directory's lock, which may be nil.
func SetPersistence(s Store, m *durable.Manager, lock io.Closer) {
	s.parts().persistence = &persistence{m, sync.OnceValue(func() error {
		err := m.Close()
		if lock != nil {
			err = errors.Join(err, lock.Close())
		}
		return err
	})}

	// Recovery has already started the node, which Close must stop.
	replicationOf(s)
}

// Close closes the store's engine, replication and persistence. It may be called more than once.
func Close(s Store) (err error) {
	p := s.parts()
	p.engine.CloseWith(func() { err = p.close() })
	return err
}

// close closes the parts that use the closed engine.
func (p *parts) close() error {
	p.mu.Lock()
	p.closed = true
	r := p.replication
	p.mu.Unlock()

	// Replication logs its final offset, so it ends before persistence does.
	if r != nil {
		r.close()
	}
	if p.persistence == nil {
		return nil
	}
	return p.persistence.Close()
}

// Engine returns the store's engine.
func Engine(s Store) *engine.Engine { return s.parts().engine }

// Handles returns the state that the store's handles share.
func Handles(s Store) *handles.Registry { return Target(s).Handles }

// Persistence returns the store's persistence manager, or nil if the store is in memory only.
func Persistence(s Store) *durable.Manager {
	if p, ok := s.parts().persistence.(*persistence); ok {
		return p.manager
	}
	return nil
}

// Replication returns the store's state in Redis's replication protocol.
func Replication(s Store) *repl.Node { return replicationOf(s).node }

// Feed returns the source of the records for the store's followers.
func Feed(s Store) *changefeed.Feed { return replicationOf(s).feed }

// replicationOf returns the replication state of s. The first call creates it. The caller may be in a transaction, so it
// must lock no stripe of an open engine.
func replicationOf(s Store) *replication {
	p := s.parts()
	p.mu.Lock()
	defer p.mu.Unlock()
	if r, ok := p.replication.(*replication); ok {
		return r
	}

	m := Persistence(s)
	history := replicate.NewHistory()
	known := m != nil && replicate.IsHistory(m.History())
	if known {
		history = m.History()
	}
	r := &replication{feed: changefeed.New(p.engine, history, p.backlog), node: repl.Of(p.engine, m)}
	r.node.Sink = changefeed.NewSink(p.engine, m, r.feed, p.start, known)
	if p.closed {
		r.close()
	}
	p.replication = r
	return r
}
