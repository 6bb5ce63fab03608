package server

import (
	"context"
	"slices"
	"time"

	"github.com/residedb/reside/internal/wire/transport"
)

// refuseClients closes the listeners and rejects new connections. s.mu must be held.
func (s *Server) refuseClients() {
	if !s.closing {
		s.closing = true
		close(s.shutting)
	}
	for l := range s.listeners {
		_ = transport.CloseListener(l)
	}
}

// stopAccepting refuses new clients, stops replicating from a primary, and ends any CLIENT PAUSE. s.mu must be held.
func (s *Server) stopAccepting() {
	s.refuseClients()
	s.unfollow()
	s.repl.RemoveHost(host{s})
	s.pause.end()
}

// Closing reports whether the server has stopped accepting clients.
func (s *Server) Closing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closing
}

// Close closes all listeners and connections immediately, and waits for their goroutines to exit.
func (s *Server) Close() error {
	s.cancel()
	s.mu.Lock()
	s.stopAccepting()
	s.mu.Unlock()
	for _, c := range s.clients() {
		c.kill(nil)
	}
	s.done.Wait()
	s.loops.Wait()
	s.releaseStore()
	return nil
}

// Shutdown closes the server gracefully: each connection first finishes the commands that it has received. If ctx
// is done before that, Shutdown calls Close and returns ctx.Err().
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.stopAccepting()
	s.mu.Unlock()
	s.finishAll(ctx)
	idle := make(chan struct{})
	go func() {
		s.done.Wait()
		s.loops.Wait()
		close(idle)
	}()
	select {
	case <-idle:
		s.cancel()
		s.releaseStore()
		return nil
	case <-ctx.Done():
		_ = s.Close()
		<-idle
		return ctx.Err()
	}
}

const (
	// maxQuietWait is how long Drain waits for a client to complete a pipeline or a transaction.
	maxQuietWait = 250 * time.Millisecond
	// drainInterval is the time between its checks.
	drainInterval = time.Millisecond
)

// Drain is like Shutdown, for clients that will reconnect to another server with the same data. It ends each connection
// when that is quiet, and where the system allows it, answers every command whose write has succeeded.
func (s *Server) Drain(ctx context.Context) error {
	s.mu.Lock()
	s.stopAccepting()
	s.mu.Unlock()

	began := time.Now()
	ticker := time.NewTicker(drainInterval)
	defer ticker.Stop()
	ending := map[*conn]bool{}
	for ctx.Err() == nil {
		clients := slices.DeleteFunc(s.clients(), (*conn).isReplica)
		if len(clients) == 0 {
			break
		}
		overdue := time.Since(began) >= maxQuietWait
		for _, c := range clients {
			isDue := overdue || c.isQuiet()
			if ending[c] || !isDue {
				continue
			}

			// The client may be sending a command by now. If that is not read, it will not run either.
			ending[c] = true
			if !c.sock.RefuseInput() {
				c.finish()
			}
		}
		<-ticker.C
	}
	return s.Shutdown(ctx)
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
