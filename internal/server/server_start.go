package server

import (
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/repl/replica"
)

// Start applies the configuration file, creates the users, joins the cluster, and makes the store a replica, each
// only if the options ask for it. The server uses dial to connect to other servers. Start must be called before the server is used.
func (s *Server) Start(dial replica.Dial) error {
	s.dial = dial
	s.repl.AddHost(host{s})
	address, err := s.opt.Primary()
	if err == nil {
		err = s.loadConfig()
	}
	s.minReplicas = s.repl.Config().MinReplicas
	s.scripts.YieldAfter = s.settings.Load().busyAfter
	if err == nil {
		err = s.startAccess()
	}
	if err == nil {
		err = s.cluster.start()
	}
	if err == nil && address == "" && s.repl.DeniedPromotion() {
		err = errPartialPrimary
	}
	if err != nil || address == "" {
		return err
	}
	if s.eng.Frozen() {
		return engine.ErrFrozen
	}
	_, err = runner.Run(s.ctx, s.eng, runner.AllKeys|runner.ReadOnly, nil, func(tx *engine.Tx) error {
		s.firstLink.Store(s.repl.FollowAs(s.following, tx, address, s.part(), repl.Configured))
		return nil
	})
	return err
}

// startFirstLink starts replicating from the primary that was configured at startup, if it has not started yet.
// This is delayed until the server has a port to announce to the primary.
func (s *Server) startFirstLink() {
	if l := s.firstLink.Swap(nil); l != nil {
		s.runLink(l, nil)
	}
}
