package transport

import "context"

// Version is the newest protocol version. Version 2 adds the Messages lane.
const Version = 2

// A versionRange holds the protocol versions that one side of a connection accepts.
type versionRange struct{ oldest, newest uint8 }

// A lifetime is the time during which a protocol version is accepted.
type lifetime struct {
	ctx context.Context
	end context.CancelFunc
}

// lanesOf returns the number of lanes in a protocol version.
func lanesOf(version uint8) int {
	if version == 1 {
		return int(Messages)
	}
	return Lanes
}

// RequireVersion raises the oldest accepted protocol version to v, or to Version if v is higher. It ends the links and
// inbound lanes of older versions, whose peers then get ErrVersion, but not their streams. It does not block.
func (t *Transport) RequireVersion(v int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for ; int(t.versions.oldest) < min(v, Version); t.versions.oldest++ {
		t.lifetimes[t.versions.oldest].end()
	}
}

func (t *Transport) acceptedVersions() versionRange {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.versions
}

// afterRefused calls f in its own goroutine once the version is no longer accepted, unless stop is called first.
func (t *Transport) afterRefused(version uint8, f func()) (stop func() bool) {
	return context.AfterFunc(t.lifetimes[version].ctx, f)
}
