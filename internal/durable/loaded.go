package durable

import "github.com/residedb/reside/internal/engine"

// Loaded says what was in the last snapshot that was read into the engine.
type Loaded struct {
	Keys    int64 // whose time had not come
	Expired int64
}

// Loaded says what was in the last snapshot that was read into the engine, when it was
// opened or reloaded.
func (m *Manager) Loaded() Loaded {
	if l := m.loaded.Load(); l != nil {
		return *l
	}
	return Loaded{}
}

// recordLoaded counts what an engine has that was filled by a snapshot and nothing else.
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
