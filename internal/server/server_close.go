package server

import (
	"context"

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
