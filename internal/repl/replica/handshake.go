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
const valkeyVersion = "9.2.0"

// open connects to the primary and authenticates. It records its progress in the link's state.
func (c *follower) open(ctx context.Context, a Access, address string) (*Conn, error) {
	c.setSocket(repl.Socket{Dialing: true})
	conn, err := a.Connect(ctx, address)
	if err != nil {
		return nil, err
	}

	c.setSocket(repl.Socket{
		Opened: time.Now(),
		Remote: fmt.Sprint(conn.nc.RemoteAddr()),
		Local:  fmt.Sprint(conn.nc.LocalAddr()),
	})
	return a.authenticate(conn)
}

func (c *follower) setSocket(socket repl.Socket) {
	c.link.Update(func(s *repl.LinkState) { s.Socket = socket })
}

// announceVersion sends REPLCONF version, so that a Valkey primary uses its current RDB format for a full sync. The
// old format cannot hold hash field TTLs, and Valkey aborts the sync when it meets one. Redis rejects the option,
// so it is sent as a separate command and an error reply is ignored.
//
// A replica of only some of the keys normally sends nothing. Such a replica always acknowledges offset 0, so it
// would stall Valkey's CLUSTER SETSLOT, which waits for every replica that has announced a version.
//
// The exception is when that replica's last full sync failed, possibly because of the old format. It then announces
// the version to get through the sync, and marks s as temporary, so that it reconnects without a version once it
// has caught up.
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
