package repl

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
)

// This file holds the replica's side of the data-loss guard: its claim, its priority, and the backup of its data.

// claimState is the data-loss guard's state in a Link. It is guarded by Node.mu.
type claimState struct {
	served    bool      // a server made the link, so the store can be promoted in its primary's place
	outranked time.Time // when the primary last said that another replica has data that this one lacks
	waived    bool      // the next full sync may proceed without a backup
	unsaved   error     // why the last full sync was refused, nil if it was not
	retry     time.Time // when to ask for that sync again
}

// Origin says why a store follows a server.
type Origin uint8

// The origins.
const (
	Commanded  Origin = iota // by REPLICAOF or FAILOVER
	Configured               // by the options of a server that starts
	Copying                  // by psync.Follow
)

// inheritClaim keeps or drops the store's claim when l becomes its link to a primary. The claim is the last write
// that the store received from a primary. A replica reports it in the handshake, so that the primary can detect
// that it has lost data (see Link.Claim).
//
// The claim is dropped if l leads to a different primary, if psync.Follow created l, or if a command such as
// REPLICAOF created l while the store had no link. origin identifies the creator of l. n.mu must be held.
func (n *Node) inheritClaim(l *Link, origin Origin) {
	same := strings.EqualFold(n.ids.Source, l.Address)
	demoted := origin == Commanded && n.link == nil
	if !same || origin == Copying || demoted {
		n.ids.Source = ""
	}
	if origin == Commanded && !same && n.on {
		n.trusted = true // it leaves its history on purpose, and takes its replicas along
	}
	l.served = origin != Copying
}

// Claim returns the last write that the store received from the link's primary. The replica reports it in the
// handshake, so that the primary can detect that it has lost data. ok is false if the store is empty, or has not
// synced with that primary since it was last promoted or told to follow it.
func (l *Link) Claim() (w Write, ok bool) {
	n := l.node
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.ids.Wrote, n.on && n.ids.Source != "" && !n.eng.IsEmpty()
}

// joined records a successful handshake with a primary. Node.mu must be held.
func (l *Link) joined(primary Ancestry) {
	n := l.node
	n.upstream = &primary

	// A claim can take the primary out of service. Only a store that could be promoted in its place may make one.
	n.ids.Source = ""
	if l.served && l.Part.Whole() {
		n.ids.Source = l.Address
	}

	l.claimState = claimState{served: l.served}
	n.markIDsChanged()
	n.releaseGuard() // a refused replica asks again, and is judged by the new data
}

// Refused handles err, the primary's error reply to PSYNC. It does nothing unless err says that the primary has
// lost writes which a replica still has. In that case it steers Sentinel toward promoting that replica.
//
// If another replica has the writes, Refused marks this one as unfit for promotion for a while. If this replica has
// them, Refused clears that mark. It also resets the link's reported downtime, because Sentinel skips a replica
// whose link has been down for long.
func (l *Link) Refused(err error) {
	l.Update(func(s *LinkState) {
		switch GuardRefusal(err.Error()) {
		case errOtherAhead:
			l.outranked = time.Now()
		case errAhead:
			// Sentinel skips a replica whose link has been down for long, but this one has the latest data.
			l.outranked = time.Time{}
			s.Down = time.Now()
		}
	})
}

// unfit reports whether the store is a replica that sentinel must not promote. n.mu must be held.
func (n *Node) unfit() bool {
	if n.link == nil {
		return false
	}
	if time.Since(n.link.outranked) < n.refusalTTL() || n.behind {
		return true
	}

	// Promoting an empty replica that has not synced yet would erase the data of the other nodes.
	return n.upstream == nil && n.eng.IsEmpty()
}

// backUp saves the store's data to a backup file before a full sync replaces it with newData. It does so only if
// the store is persistent, replicates all keys, and may lose writes in the sync.
//
// If the backup fails, backUp normally returns an error, and the sync must not proceed. In three cases it logs the
// failure and returns nil instead: the guard against data loss is off, Confirm has waived the backup, or riskOf
// classifies the data as diverged.
func (l *Link) backUp(newData *engine.Engine, primary Ancestry) error {
	node := l.node
	if node.manager == nil || !node.manager.Persists() || node.eng.IsEmpty() {
		return nil
	}

	node.mu.Lock()
	own := node.ids
	optional := l.waived || node.config.Guard == GuardOff
	own.Idle = !node.on
	danger := riskOf(own, primary, newData.IsEmpty())
	node.mu.Unlock()
	if danger == harmless || !own.Part.Whole() {
		return nil
	}

	// The backup locks the whole store to take its snapshot, so node.mu must not be held.
	path, err := node.manager.SaveBackupFile(l.ctx)
	switch {
	case err == nil:
		node.eng.Log().Emit("backup", slog.LevelWarn, "data backed up before a full sync", "file", path)
	case l.ctx.Err() != nil:
		// The link has ended. That is no failure of the backup, and must not let the sync proceed without one.
		return context.Cause(l.ctx)
	case optional || danger == diverged:
		node.eng.Log().Emit("backup", slog.LevelWarn, "full sync proceeds without a backup", "error", err)
	default:
		node.eng.Log().Emit("backup", slog.LevelError, "cannot back up data before a full sync",
			"error", err, "retry_after", node.Config().Timeout)
		err = backupError{err}
		l.Update(func(*LinkState) {
			l.unsaved = err
			l.retry = time.Now().Add(node.config.Timeout)
		})
		return err
	}
	return nil
}

// postponed returns an error while a full sync must not be retried, because the last one was refused when the
// replica could not back up its data. Retries are delayed because each costs the primary a snapshot.
func (l *Link) postponed() (err error) {
	l.Update(func(*LinkState) {
		if !l.waived && l.node.config.Guard != GuardOff && time.Now().Before(l.retry) {
			err = l.unsaved
		}
	})
	return err
}

// backupError refuses a full sync. It does not unwrap, because the link must not end for its cause.
type backupError struct{ cause error }

var _ asynclog.Public = backupError{}

func (e backupError) Error() string { return e.Public() + ": " + e.cause.Error() }

// Public implements asynclog.Public. It returns the message without the cause.
func (backupError) Public() string {
	return "psync: full sync refused (REPLCONF GUARD CLEAR or psync.Confirm allows it): the data that it would replace cannot be backed up"
}
