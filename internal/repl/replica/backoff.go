package replica

import (
	"errors"
	"time"
)

// The delays between connections.
const (
	minReconnectDelay = 10 * time.Millisecond
	maxReconnectDelay = time.Second

	minResyncDelay = 500 * time.Millisecond
	maxResyncDelay = time.Minute

	// healthyUptime is how long a connection has to follow the stream to reset the resync delay.
	healthyUptime = time.Minute
)

// attempt is the outcome of one connection.
type attempt struct {
	err      error
	fullSync bool          // the primary began a full sync
	followed bool          // the connection reached the stream of commands
	id       string        // replication ID of that stream
	uptime   time.Duration // how long it followed the stream
}

// backoff computes the delay before the next connection. A reconnect is cheap and is tried at least once a second.
// A full sync makes the primary fork, so repeated ones have a second, much longer delay.
type backoff struct {
	reconnect time.Duration
	resync    time.Duration
	syncedID  string // replication ID of the last full sync since the link was healthy
}

// next returns how long to wait before reconnecting after the attempt a.
func (b *backoff) next(a attempt) time.Duration {
	if a.uptime >= healthyUptime {
		*b = backoff{}
	}
	if a.followed {
		b.reconnect = 0
	}
	b.reconnect = min(max(2*b.reconnect, minReconnectDelay), maxReconnectDelay)

	failed := a.fullSync && !a.followed
	badStream := a.followed && errors.Is(a.err, ErrProtocol)
	stuck := errors.As(a.err, new(*CommandError)) || badStream

	// Full syncs repeat under one ID if, for example, the primary's output buffer overflows each time. The ID is
	// compared before it is stored, or every full sync would count as repeated.
	repeated := a.fullSync && a.followed && a.id == b.syncedID
	if a.fullSync && a.followed {
		b.syncedID = a.id
	}

	expensive := failed || repeated || stuck
	if !expensive || errors.Is(a.err, errCaughtUp) {
		return b.reconnect
	}
	b.resync = min(max(2*b.resync, minResyncDelay), maxResyncDelay)
	return b.resync
}
