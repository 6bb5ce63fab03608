package server

import (
	"context"

	"github.com/residedb/reside/internal/repl"
)

// host is a server as a repl.Host.
type host struct{ s *Server }

func (h host) Announced() (string, int) {
	set := h.s.uplinkSettings()
	return set.Host, set.Port
}

func (h host) Clustered() bool   { return h.s.opt.Cluster != nil }
func (h host) HasReplicas() bool { return h.s.hasReplicas() }

func (h host) Failover(ctx context.Context, f repl.Failover) (string, error) {
	result, abort, err := h.s.startFailover(f)
	if err != nil {
		return "", err
	}
	defer context.AfterFunc(ctx, func() { abort(ctx.Err()) })()
	r := <-result
	return r.primary, r.err
}
