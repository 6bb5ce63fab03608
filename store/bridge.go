package store

import (
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/replicate"
)

// Embedding these types gives Reside's other packages access through package bridge. The aliases make the names of the
// embedded fields unexported.
type (
	database   = bridge.DB
	dbRef      = bridge.DBRef
	storeRef   = bridge.StoreRef
	optionsRef = bridge.OptionsRef //nolint:unused // only package bridge calls its method
)

// newRemote returns a store whose handles operate on the remote target t. Its own engine holds no data, and fails the
// operations on the whole store.
func newRemote(t *command.Target) *Store {
	nearCache := t.Engine
	e := engine.New(engine.Options{
		Stripes:   1,
		Databases: nearCache.Databases(),
		Clock:     nearCache.Clock(),
		Log:       nearCache.Log(),
	})
	s := newStore(e, replicate.Backlog{})
	e.Disable(ErrRemote)
	s.keyspace = keyspaceOf(t)
	s.enableReclaim()
	return s
}
