package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/repl"
)

// valkeyVersion is the release of Valkey that introduced the newest snapshot format that package rdb reads. Valkey
// sends format 11 to a replica that announces no version, and aborts the sync at the first hash field with a TTL.
const valkeyVersion = "9.0.0"

// open connects to the primary and authenticates. It records its progress in the link's state.
func (c *follower) open(ctx context.Context, a Access, address string) (*Conn, error) {
	c.setSocket(repl.Socket{Dialing: true})
	conn, err := a.Connect(ctx, address)
	if err != nil {
		return nil, err
	}
	c.setSocket(repl.Socket{Opened: time.Now(), Remote: fmt.Sprint(conn.nc.RemoteAddr()), Local: fmt.Sprint(conn.nc.LocalAddr())})
	return a.authenticate(conn)
}

func (c *follower) setSocket(socket repl.Socket) {
	c.link.Update(func(s *repl.LinkState) { s.Socket = socket })
}

// announceVersion sends REPLCONF version to the primary. Without it, Valkey uses an old RDB format, and aborts a
// full sync at the first hash field with a TTL. Redis rejects the option, so it is sent as a separate command and
// an error reply is ignored.
//
// A partial replica, which holds only some of the keys, avoids announcing a version. Valkey's CLUSTER SETSLOT waits
// for every replica that has announced one, and a partial replica never acknowledges any offset but 0. It announces
// a version only if its last full sync failed, since the old RDB format may have been the cause. Once it has caught
// up, it reconnects without announcing one.
func (c *follower) announceVersion(s *session) error {
	partial := !c.link.Part.Whole()
	if partial && !c.loadFailed {
		return nil
	}
	_, err := s.roundTrip("REPLCONF", "version", valkeyVersion)
	if errors.As(err, new(serverError)) {
		return nil
	}
	s.temporary = partial
	return err
}

// errCaughtUp ends a session in which a partial replica has announced its version; see announceVersion.
var errCaughtUp = asynclog.Errorf("psync: planned reconnect: the partial replica has caught up and drops its REPLCONF version, so that Valkey's CLUSTER SETSLOT does not wait for it")
