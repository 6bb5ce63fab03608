package durable

import "github.com/residedb/reside/internal/engine"

// Loaded holds the key counts of the last snapshot that was loaded into the engine.
type Loaded struct {
	Keys    int64 // keys that had not expired
	Expired int64
}

// Loaded returns the key counts of the snapshot that Open or Reload loaded last.
func (m *Manager) Loaded() Loaded {
	if l := m.loaded.Load(); l != nil {
		return *l
	}
	return Loaded{}
}

// recordLoaded counts the keys of e, into which a snapshot has just been loaded, for Loaded.
func (m *Manager) recordLoaded(e *engine.Engine) {
	var l Loaded
	for db := range e.Databases() {
		l.Keys += e.Len(db)
	}
	if !m.eng.Replica() {
		l.Expired = e.Overdue()
	}
	l.Keys -= l.Expired
	m.loaded.Store(&l)
}
