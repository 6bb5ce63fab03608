package durable

import "github.com/residedb/reside/internal/persist/snapdir"

// SetCompression turns the compression of later snapshots on or off. It does nothing for a custom snapshot backend.
func (m *Manager) SetCompression(on bool) {
	if dir, ok := m.snaps.(*snapdir.Directory); ok {
		dir.SetCompression(on)
		m.uncompressed.Store(!on)
	}
}
