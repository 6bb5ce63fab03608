package repl

import (
	"log/slog"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
)

// GuardMode selects the replicas whose data the guard protects.
type GuardMode uint8

// Values of GuardMode.
const (
	GuardStores GuardMode = iota // replicas that send a claim
	GuardOff                     // none
	GuardAll                     // also Redis and Valkey, by the arguments of their PSYNC
)

// guard holds the state of the data-loss guard, which prevents a node that restarted without its data from
// overwriting a replica that has the data.
type guard struct {
	trusted  bool      // the node has been promoted or confirmed since it started
	empty    bool      // it started without data and without a history
	upstream *Ancestry // of its primary at the last sync; nil for a primary, and before the first sync
	behind   bool      // the guard is engaged
	refused  []refused // the replicas refused while it is engaged
}

// refused describes a replica that the guard has refused.
type refused struct {
	Peer
	offset int64
	ahead  bool // it has writes that this node lost
	asked  time.Time
}

// maxRefused limits the list of refused replicas.
const maxRefused = 64

// The guard's refusals. A replica recognizes the first two by their text.
var (
	errAhead      = asynclog.Errorf("Can't SYNC: this replica has data that this master has lost")
	errOtherAhead = asynclog.Errorf("Can't SYNC: another replica has data that this master has lost")
	errCatchingUp = asynclog.Errorf("Can't SYNC while catching up with my master")
)

// GuardRefusal checks whether text, an error reply from a primary, is a refusal to sync by the data-loss guard,
// which protects replicas from a primary that has lost writes. It returns the matching error, or nil.
func GuardRefusal(text string) error {
	for _, refusal := range []error{errAhead, errOtherAhead} {
		if strings.HasSuffix(text, refusal.Error()) {
			return refusal
		}
	}
	return nil
}

// ancestry returns the node's current and former replication IDs and offsets, which describe the writes that it
// has. The result's Suspect field is true if the node may have lost writes in a restart. A replica that has synced
// holds its primary's data, so it reports the primary's former IDs, and is Suspect only if the primary is too. n.mu
// must be held.
func (n *Node) ancestry() Ancestry {
	a := Ancestry{
		Former:    n.ids.Former,
		Floor:     n.ids.Floor,
		Suspect:   true,
		Empty:     n.empty,
		Confirmed: n.ids.Confirmed,
	}
	if n.upstream != nil {
		a = *n.upstream
	}
	a.ID = n.ids.ID
	a.Offset = n.log.end
	a.Wrote = n.ids.Wrote

	// Senders use the result without n.mu, while the node changes its list in place.
	a.Former = slices.Clone(a.Former)
	a.Suspect = a.Suspect && !n.trusted && n.config.Guard != GuardOff
	return a
}

// claim returns the last write that the replica making the request q received from this node, so that the node can
// check whether it has lost that write. A Reside replica states that write in its handshake. For other replicas,
// the ID and offset in PSYNC are used instead, but only in mode GuardAll. ok is false if there is no write to
// check, or if mode is GuardOff.
func (q *Request) claim(mode GuardMode) (w Write, ok bool) {
	switch {
	case mode == GuardOff, q.RDBOnly:
		return w, false
	case q.Claim != nil:
		return *q.Claim, true
	}
	foreign := q.Name == ""
	hasData := len(q.ID) == IDLength && q.Offset > 0
	return Write{q.ID, q.Offset}, mode == GuardAll && foreign && hasData
}

// checkGuard returns an error if the sync request q must be refused to protect a replica's data. If the replica has
// a write that this node lost, checkGuard also calls engageGuard, which stops the node from serving. n.mu must be
// held.
func (n *Node) checkGuard(q Request) error {
	w, claims := q.claim(n.config.Guard)

	// A replica judges a claim only while it follows its primary. Before that, it may lack writes that it is about to
	// receive.
	mayJudge := claims
	if claims && n.eng.Replica() {
		mayJudge = n.upstream != nil && n.refusal() == nil
	}
	ahead := mayJudge && n.ancestry().lost(w)
	if ahead && !n.behind {
		n.engageGuard(q.Address)
	}

	// The request is recorded first, because expireRefusals releases the guard unless a listed replica is ahead. For
	// the same reason n.behind is read again below.
	if n.behind {
		n.recordRefused(refused{q.Peer, max(q.Offset, 0), ahead, time.Now()})
		n.expireRefusals()
	}

	switch {
	case n.behind && ahead:
		return errAhead
	case n.behind:
		return errOtherAhead
	case mayJudge && !n.trusted && n.upstream != nil && w.Offset > n.log.end && n.upstream.contains(w):
		// This node's primary has the write, so it will arrive. A full sync now would take it from the replica.
		return errCatchingUp
	}
	return nil
}

// engageGuard takes the node out of service, because the replica at address has writes that the node has lost. It
// disconnects all replicas, so that none discards its data in a sync, and makes the node reject reads and writes.
// n.mu must be held.
func (n *Node) engageGuard(address string) {
	n.eng.Log().Emit("behind", slog.LevelError, "data-loss guard activated: a replica has writes that this store lost",
		"replica", address,
		"remedy", "promote that replica, or keep this node's data with REPLCONF GUARD CLEAR")
	n.behind = true

	// The replicas are listed before dropAll forgets them, so that Status keeps reporting them.
	for _, p := range n.replicas {
		n.recordRefused(refused{p.Peer, p.ackOffset, false, time.Now()})
	}
	n.dropAll(errOtherAhead)

	// dropAll sets n.dropped too, but the operator needs the address of the replica that has the data.
	n.dropped = errAt(address, errAhead)
	n.updateAccess()
}

// recordRefused adds x to the list of replicas that the guard has refused, or updates its entry. n.mu must be held.
func (n *Node) recordRefused(x refused) {
	i := slices.IndexFunc(n.refused, func(y refused) bool {
		// Replicas on one host that do not listen share an address, and differ only by name.
		return y.Address == x.Address && (x.Port != 0 || y.Name == x.Name)
	})

	// The guard stays engaged only while a listed replica is ahead, so such a replica gets a place even in a full
	// list.
	if i < 0 && x.ahead && len(n.refused) == maxRefused {
		i = max(slices.IndexFunc(n.refused, func(y refused) bool { return !y.ahead }), 0)
	}
	switch {
	case i >= 0:
		n.refused[i] = x
	case len(n.refused) < maxRefused:
		n.refused = append(n.refused, x)
	}
}

// expireRefusals forgets the replicas that were refused a sync and have not retried within repl-timeout. If no
// remaining replica has writes that this node lost, it releases the data-loss guard and the node serves again. The
// guard engages again if such a replica returns. n.mu must be held.
func (n *Node) expireRefusals() {
	if !n.behind {
		return
	}
	isAhead := func(x refused) bool { return x.ahead }
	wasAhead := slices.ContainsFunc(n.refused, isAhead) // false if an operator has told the replica to sync anyway
	n.refused = slices.DeleteFunc(n.refused, func(x refused) bool { return time.Since(x.asked) > n.refusalTTL() })
	if slices.ContainsFunc(n.refused, isAhead) {
		// The guard has dropped all replicas, so scheduleTick does not arrange the next check.
		n.wakeAt(time.Now().Add(tickInterval))
		return
	}
	if wasAhead {
		n.eng.Log().Emit("guard timeout", slog.LevelError,
			"data-loss guard timed out: the store serves again without the lost writes",
			"remedy", "back up the replica that has them before it syncs again")
	}
	n.releaseGuard()
}

// refusalTTL returns how long a refusal by the data-loss guard is remembered. A refused replica retries at least
// once a second. n.mu must be held.
func (n *Node) refusalTTL() time.Duration { return max(n.config.Timeout, 3*time.Second) }

// releaseGuard disengages the data-loss guard, so that the node serves clients and replicas again. n.mu must be
// held.
func (n *Node) releaseGuard() {
	if n.behind {
		n.eng.Log().Emit("behind", slog.LevelInfo, "data-loss guard deactivated")
	}
	n.behind = false
	n.refused = nil
	n.updateAccess()
}

// Confirm accepts the node's data as correct, even if its replicas have writes that it lacks. On a replica, Confirm
// also lets the next full sync proceed even if the data that it replaces cannot be backed up.
func (n *Node) Confirm() {
	n.mu.Lock()
	defer n.mu.Unlock()

	// confirm advances the epoch first, so that the ID that persistConfirmation generates carries the new one.
	n.confirm()
	if n.link != nil {
		n.link.waived = true
	} else {
		n.persistConfirmation()
	}
}

// persistConfirmation saves the fact that Confirm has accepted the node's data, so that it survives a restart. That
// fact is stored with the replication IDs, so persistConfirmation generates a new ID and schedules the IDs to be
// written to the log. It does nothing if the store is not persistent or its replication stream is active. n.mu must
// be held.
func (n *Node) persistConfirmation() {
	if n.on || n.manager == nil {
		return
	}

	// Without a stream, the IDs are persisted only if Idle is set. Strayed makes branch close the former IDs to
	// partial resyncs, because the writes since then are in no stream.
	n.ids.Idle = true
	n.ids.Strayed = true
	n.ids.branch(n.log.end)
	n.schedulePersist()
}

func (n *Node) confirm() {
	n.trusted = true
	n.ids.Confirmed = true

	// Ancestry.lost suspects unknown IDs of the current epoch, and known IDs that a restart ended. Both are reset, or
	// the same replica could engage the guard again after the next restart.
	if s := &n.ids.Signature; s.Epoch < math.MaxUint16 {
		s.Epoch++
	}
	for i := range n.ids.Former {
		n.ids.Former[i].Restart = false
	}
	n.markIDsChanged()
	n.releaseGuard()
}
