package psync

import (
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/store"
)

// Phase is the current activity of a store's link to its primary.
type Phase uint8

// Values of Phase.
const (
	Connecting = Phase(repl.Connecting) // connecting, or waiting to retry; see Status.Err
	Loading    = Phase(repl.Loading)    // receiving a full sync
	Following  = Phase(repl.Following)  // applying the primary's changes
	Unlinked   = Phase(repl.Ended)      // there is no link, or it has ended; see Status.Err
)

// String returns the name of the phase in lower case.
func (p Phase) String() string {
	return [...]string{"connecting", "loading", "following", "unlinked"}[p]
}

// Status describes a store's replication state, both as a replica and as a primary.
type Status struct {
	Phase   Phase  // state of the link to the primary
	Address string // address of the primary
	// Err is the reason why the last connection ended, or nil while the store is following. It is store.ErrBehind
	// while this store's own data-loss guard is engaged.
	Err error
	// ID and Offset are the store's replication ID and offset. When the store has caught up, they equal the
	// primary's master_replid and master_repl_offset.
	ID     string
	Offset int64
	// Loaded is the number of bytes received in a full sync. Total is the expected number, or 0 if the primary does
	// not announce it.
	Loaded, Total int64
	// Lag is the time since the store last caught up with the data received from the primary, or 0 before the first
	// sync. It grows while the link is down or the store cannot keep up, and between the pings of an idle primary.
	Lag time.Duration
	// Skipped counts the selected keys that Options.Skip omitted from the last full sync of this link, and the unknown
	// commands on selected keys that it has skipped since.
	Skipped int64

	Replicas []Replica // replicas connected to the store's servers, or refused by the data-loss guard
	Dropped  error     // why a replica was last disconnected or refused, or nil
}

// Replica describes one replica of the store.
type Replica struct {
	Address string        // its listening address; the port is 0 if it does not listen
	Online  bool          // it has completed its initial sync
	Offset  int64         // last acknowledged offset
	Lag     time.Duration // time since its last message
}

// StatusOf returns the replication state of s, whether Follow or a client's REPLICAOF made it a replica.
// O(replicas).
//
// Redis: INFO replication
func StatusOf(s *store.Store) Status {
	of := bridge.Replication(s).Status()
	st := Status{Phase: Unlinked, ID: of.ID, Offset: of.Offset, Dropped: of.Dropped}
	if l := of.Link; l != nil {
		st.Phase = Phase(l.Phase)
		st.Address = l.Address
		st.Err = publicError(l.Err)
		st.Loaded = l.Loaded
		st.Total = l.Total
		st.Skipped = l.Skipped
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
