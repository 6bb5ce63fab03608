package server

import (
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/repl/replica"
)

// Start lets the server connect to others, reads its configuration file, and makes it the node and the replica that it is to
// be. It comes before the server is used.
func (s *Server) Start(dial replica.Dial) error {
	s.dial = dial
	s.relay.AddHost(host{s})
	address, err := s.opt.Primary()
	if err == nil {
		err = s.loadConfig()
	}
	if err == nil {
		err = s.join()
	}
	if err != nil || address == "" {
		return err
	}
	_, err = runner.Run(s.life, s.eng, runner.Whole, nil, func(tx *engine.Tx) error {
		s.firstLink.Store(s.relay.FollowAs(s.following, tx, address, repl.Part{}, repl.Configured))
		return nil
	})
	return err
}

// connect begins to follow the primary that the server has started with, now that it can tell it a port.
func (s *Server) connect() {
	if l := s.firstLink.Swap(nil); l != nil {
		s.work(l, nil)
	}
}
