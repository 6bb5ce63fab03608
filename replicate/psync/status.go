package psync

import (
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/store"
)

// Phase is what the link to a server does.
type Phase uint8

// The phases.
const (
	Connecting = Phase(repl.Connecting) // or waiting to try again: Status.Err says why
	Loading    = Phase(repl.Loading)    // the whole content
	Following  = Phase(repl.Following)  // every change
	Unlinked   = Phase(repl.Ended)      // there is no link, or it has ended: Status.Err says why
)

// String names the phase.
func (p Phase) String() string {
	return [...]string{"connecting", "loading", "following", "unlinked"}[p]
}

// Status says how a store is doing as a replica, and as the primary of others.
type Status struct {
	Phase   Phase  // what the link does now
	Address string // of the server that is followed
	// Err is why the last connection ended, nil while the store follows.
	// It is store.ErrBehind while this store's own data-loss guard holds.
	Err error
	// ID and Offset are what the store has of the stream, which are the server's own master_replid
	// and master_repl_offset when it has all.
	ID     string
	Offset int64
	// Loaded is how many bytes of the content have come, and Total of how many, 0 where the server does not
	// know.
	Loaded, Total int64
	// Lag is how long ago the copy last had all that had arrived; 0 before the first sync. It grows while the
	// link is down or the copy cannot keep up, and between the pings of a server to which nobody writes.
	Lag time.Duration

	Replicas []Replica // that follow the store through one of its servers, or that the guard refuses
	Dropped  error     // why one of them was last cut off or refused, nil if none was
}

// Replica is one that follows the store.
type Replica struct {
	Address string        // where it listens; the port is 0 if it does not
	Online  bool          // it has got the content
	Offset  int64         // that it has acknowledged
	Lag     time.Duration // since it was heard of
}

// StatusOf says how a store is doing, whether Follow or a client's REPLICAOF has made it a replica. O(replicas).
//
// Redis: INFO replication
func StatusOf(s *store.Store) Status {
	of := bridge.Replication(s).Status()
	st := Status{Phase: Unlinked, ID: of.ID, Offset: of.Offset, Dropped: of.Dropped}
	if l := of.Link; l != nil {
		st.Phase, st.Address, st.Err, st.Loaded, st.Total = Phase(l.Phase), l.Address, l.Err, l.Loaded, l.Total
		if !l.Current.IsZero() {
			st.Lag = time.Since(l.Current)
		}
	}
	if of.Behind {
		st.Err = store.ErrBehind
	}
	for _, r := range append(of.Replicas, of.Refused...) {
		st.Replicas = append(st.Replicas, Replica{r.Address, r.State == repl.Online, r.Offset, r.Lag})
	}
	return st
}
