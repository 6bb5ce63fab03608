package remote

import (
	"context"
	"time"

	"github.com/residedb/reside/internal/engine"
)

// probeAfter is the idle time after which a connection is tested before it is used.
const probeAfter = time.Second

// A dedicated connection leads to a primary and belongs to one caller until release. Blocking commands, watches
// and writes with Wait or WithSync need one. It is not safe for concurrent use.
type dedicated struct {
	attemptConn
	cluster bool  // the keys of a command or a transaction must be in one slot
	shard   int   // see route
	gate    *gate // see route
}

// acquire returns a connection for the caller's exclusive use, to the primary that serves keys[0]. prev is the
// failure of the previous attempt, or nil; if it is a redirect, the connection goes to that node instead. An error
// that may be retried is a *failure.
func (s *servers) acquire(ctx context.Context, db int, keys []engine.Key, prev *failure) (*dedicated, error) {
	r, err := s.route(ctx, db, keys, prev)
	if err != nil {
		return nil, err
	}
	return s.acquireAt(ctx, db, r)
}

func (s *servers) acquireAt(ctx context.Context, db int, r route) (_ *dedicated, err error) {
	e := endpoint{r.addr, db, exclusive}
	c := s.pool.takeIdle(e)
	for c != nil && c.retireIfHungUp() {
		c = s.pool.takeIdle(e)
	}
	if c != nil && time.Since(c.idleSince) > probeAfter {
		// A firewall may have dropped the connection silently. Any reply will do, even NOPERM.
		if _, err := (attemptConn{conn: c}).send(ctx, stringArgs("PING")); err != nil {
			c = nil
		}
	}
	if c == nil {
		if c, err = s.connect(ctx, e, nil); err != nil {
			return nil, err
		}
	}
	return &dedicated{attemptConn{conn: c, asking: r.asking}, r.cluster, r.shard, r.gate}, nil
}

// release returns the connection to the pool, after UNWATCH if it watches keys. Further calls do nothing.
func (d *dedicated) release() {
	c := d.conn
	if c == nil {
		return
	}
	d.conn = nil
	if c.watching && !c.inMulti {
		_, _ = attemptConn{conn: c}.doStrings(context.Background(), "UNWATCH") // if it fails, the connection is not reused
	}
	if c.watching || c.inMulti || !c.usable() {
		c.retire()
		return
	}
	c.servers.pool.putIdle(c)
}
