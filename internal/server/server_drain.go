package server

import (
	"context"
	"slices"
	"strings"
	"time"
)

// This file closes the server for a handover, after which its clients reconnect to another server with the same data.
//
// A client that retries must not repeat a command. So the server answers every command that it runs, and runs none
// that it cannot answer.
//
// go-redis reports an error for a MULTI if the connection closes between the health check of its pool and the reply.
// That check rejects a connection that has unread input, but the reader of replies skips a RESP3 attribute. An empty
// attribute thus retires a connection without harm to a call that has already passed the check.

const (
	// drainInterval is the time between the checks of the connections.
	drainInterval = time.Millisecond
	// noticePeriod is how long a connection must stay unused after an attribute. It allows for a client that is
	// descheduled between its health check and its write.
	noticePeriod = 200 * time.Millisecond
	// maxQuietWait is how long Drain waits for a connection to become quiet.
	maxQuietWait = time.Second
)

const emptyAttribute = "|0\r\n"

// Drain is like Shutdown, but first ends each connection when that is quiet.
func (s *Server) Drain(ctx context.Context) error {
	s.mu.Lock()
	s.stopAccepting()
	s.mu.Unlock()

	began := time.Now()
	ticker := time.NewTicker(drainInterval)
	defer ticker.Stop()
	states := map[*conn]drainState{}
	for ctx.Err() == nil {
		clients := slices.DeleteFunc(s.clients(), (*conn).isReplica)
		if len(clients) == 0 {
			break
		}
		overdue := time.Since(began) >= maxQuietWait
		for _, c := range clients {
			state := states[c]
			state.advance(c, overdue)
			states[c] = state
		}
		<-ticker.C
	}
	return s.Shutdown(ctx)
}

// A drainState is the progress of Drain with one connection.
type drainState struct {
	noticed       time.Time // when the last attribute was sent, or zero
	noticedMillis int64     // the same by the store's clock, as in conn.seen
	ended         bool
}

// advance takes the next step in draining c, if it is due. An overdue connection is ended in any state.
func (d *drainState) advance(c *conn, overdue bool) {
	switch {
	case d.ended:
		return
	case overdue:
	case !c.isQuiet():
		return
	case !c.needsNotice():
	case d.noticed.IsZero() || c.seen.Load() >= d.noticedMillis: // a command may have consumed the last attribute
		d.noticed = time.Now()
		d.noticedMillis = c.srv.eng.WallMillis()
		c.sendNotice()
		return
	case time.Since(d.noticed) < noticePeriod:
		return
	}
	d.ended = true
	if !c.sock.RefuseInput() {
		c.finish()
	}
}

// isQuiet reports whether the client is blocked, or has neither unanswered input nor an open transaction.
func (c *conn) isQuiet() bool {
	if c.blocking.waits() {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	inTransaction := c.queued >= 0 || c.watching
	return !inTransaction && c.query.Load() == 0 && c.parsed.Load() == 0
}

// needsNotice reports whether the client is go-redis on a socket, with RESP3. Not all other clients parse attributes.
func (c *conn) needsNotice() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.local && c.proto == 3 && strings.HasPrefix(c.libName, "go-redis")
}

// sendNotice sends an empty attribute. Like a push message, it arrives between two replies.
func (c *conn) sendNotice() {
	c.pushes.mu.Lock()
	defer c.pushes.mu.Unlock()
	if c.pushes.accepted.Load() {
		_, _ = c.net.Write([]byte(emptyAttribute)) // does not block; the client's goroutine sees any error
	}
}
