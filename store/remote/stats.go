package remote

import (
	"errors"
	"sync/atomic"

	"github.com/residedb/reside/internal/command"
)

// counters are the source of store.RemoteStats.
type counters struct {
	calls, errors, unknown, retries, redirects, connections, dials, dialFailures atomic.Int64
}

// call updates the statistics for a call that has finished with err, and returns err.
func (c *counters) call(err error) error {
	c.calls.Add(1)
	if err != nil {
		c.errors.Add(1)
		if errors.Is(err, ErrUnknown) {
			c.unknown.Add(1)
		}
	}
	return err
}

func (s *servers) Stats() command.RemoteStats {
	c := &s.count
	return command.RemoteStats{
		Calls:        c.calls.Load(),
		Errors:       c.errors.Load(),
		Unknown:      c.unknown.Load(),
		Retries:      c.retries.Load(),
		Redirects:    c.redirects.Load(),
		Connections:  c.connections.Load(),
		Dials:        c.dials.Load(),
		DialFailures: c.dialFailures.Load(),
	}
}

// Outage returns why the last attempt to connect has failed, if no connection is open. Otherwise it returns nil. The
// debug page calls it.
func (s *servers) Outage() error {
	f := s.dialErr.Load()
	if f == nil || s.count.connections.Load() > 0 {
		return nil
	}
	return f.err
}
