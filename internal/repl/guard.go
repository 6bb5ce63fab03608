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

// The modes.
const (
	GuardStores GuardMode = iota // replicas that send a claim
	GuardOff                     // none
	GuardAll                     // also Redis and Valkey, by the arguments of their PSYNC
)

// guard keeps a node that restarted without its data from overwriting a replica that has the data.
type guard struct {
	trusted  bool      // the node has been promoted or confirmed since it started
	empty    bool      // it started without data and without a history
	upstream *Ancestry // of its primary at the last sync; nil for a primary, and before the first sync
	behind   bool      // the guard holds
	refused  []refused // the replicas that were turned away while it holds
}

// refused is a replica that the guard has turned away.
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

// GuardRefusal returns the refusal of a holding guard with which an error text ends, or nil.
func GuardRefusal(text string) error {
	for _, refusal := range []error{errAhead, errOtherAhead} {
		if strings.HasSuffix(text, refusal.Error()) {
			return refusal
		}
	}
	return nil
}

// ancestry describes the writes that this node has. A replica that has synced has those of its primary, and is
// suspect only if the primary is too. mu is held.
func (r *Node) ancestry() Ancestry {
	a := Ancestry{Former: r.ids.Former, Floor: r.ids.Floor, Suspect: true, Empty: r.empty, Confirmed: r.ids.Confirmed}
	if r.upstream != nil {
		a = *r.upstream
	}
	a.ID, a.Offset, a.Wrote, a.Former = r.ids.ID, r.log.end, r.ids.Wrote, slices.Clone(a.Former)
	a.Suspect = a.Suspect && !r.trusted && r.config.Guard != GuardOff
	return a
}

// claim returns the last write that a replica received from this node, if the mode lets it count.
func (q *Request) claim(mode GuardMode) (w Write, ok bool) {
	switch {
	case mode == GuardOff, q.RDBOnly:
		return w, false
	case q.Claim != nil:
		return *q.Claim, true
	}
	return Write{q.ID, q.Offset}, mode == GuardAll && q.Name == "" && len(q.ID) == IDLength && q.Offset > 0
}

// checkGuard applies the guard to a request, and returns the refusal if there is one. mu is held.
func (r *Node) checkGuard(q Request) error {
	w, claims := q.claim(r.config.Guard)
	mayJudge := claims && (!r.eng.Replica() || r.upstream != nil && r.refusal() == nil)
	ahead := mayJudge && r.ancestry().lost(w)
	if ahead && !r.behind {
		r.engageGuard(q.Address)
	}
	if r.behind {
		r.recordRefused(refused{q.Peer, max(q.Offset, 0), ahead, time.Now()})
		r.expireRefusals()
	}
	switch {
	case r.behind && ahead:
		return errAhead
	case r.behind:
		return errOtherAhead
	case mayJudge && !r.trusted && r.upstream != nil && w.Offset > r.log.end && r.upstream.contains(w):
		return errCatchingUp
	}
	return nil
}

// engageGuard makes the guard hold, because of the replica at an address. mu is held.
func (r *Node) engageGuard(address string) {
	r.eng.Log().Emit("behind", slog.LevelError, "node has lost data, reads and writes are refused", "replica", address,
		"remedy", "promote that replica, or keep this node's data with REPLCONF GUARD CLEAR")
	r.behind = true
	for _, p := range r.replicas {
		r.recordRefused(refused{p.Peer, p.ackOffset, false, time.Now()})
	}
	r.dropAll(errOtherAhead)
	r.dropped = errAt(address, errAhead)
	r.updateAccess()
}

// recordRefused adds a replica to the list, or updates its entry. mu is held.
func (r *Node) recordRefused(x refused) {
	i := slices.IndexFunc(r.refused, func(y refused) bool { return y.Address == x.Address && (x.Port != 0 || y.Name == x.Name) })
	if i < 0 && x.ahead && len(r.refused) == maxRefused {
		i = max(slices.IndexFunc(r.refused, func(y refused) bool { return !y.ahead }), 0)
	}
	switch {
	case i >= 0:
		r.refused[i] = x
	case len(r.refused) < maxRefused:
		r.refused = append(r.refused, x)
	}
}

// expireRefusals forgets replicas that have not asked for repl-timeout, and releases the guard when none with lost writes
// is left. The node stays suspect, so the guard holds again if such a replica returns. mu is held.
func (r *Node) expireRefusals() {
	if !r.behind {
		return
	}
	r.refused = slices.DeleteFunc(r.refused, func(x refused) bool { return time.Since(x.asked) > r.refusalTTL() })
	if slices.ContainsFunc(r.refused, func(x refused) bool { return x.ahead }) {
		r.wakeAt(time.Now().Add(tickInterval))
		return
	}
	r.releaseGuard()
}

// refusalTTL is how long a refusal counts. A refused replica asks again at least once a second. mu is held.
func (r *Node) refusalTTL() time.Duration { return max(r.config.Timeout, 3*time.Second) }

// releaseGuard ends the guard's hold. mu is held.
func (r *Node) releaseGuard() {
	if r.behind {
		r.eng.Log().Emit("behind", slog.LevelInfo, "data-loss guard released")
	}
	r.behind, r.refused = false, nil
	r.updateAccess()
}

// Confirm accepts the node's data as correct, whatever its replicas have. On a replica it also lets the next full
// sync proceed if the backup fails.
func (r *Node) Confirm() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.confirm()
	if r.link != nil {
		r.link.waived = true
	} else {
		r.persistConfirmation()
	}
}

// persistConfirmation makes a primary without a stream save its lineage, which otherwise only a stream does. mu is held.
func (r *Node) persistConfirmation() {
	if r.on || r.manager == nil {
		return
	}
	r.ids.Idle, r.ids.Strayed = true, true
	r.ids.branch(r.log.end)
	r.schedulePersist()
}

func (r *Node) confirm() {
	r.trusted, r.ids.Confirmed = true, true
	if s := &r.ids.Signature; s.Epoch < math.MaxUint16 {
		s.Epoch++
	}
	for i := range r.ids.Former {
		r.ids.Former[i].Restart = false
	}
	r.markIDsChanged()
	r.releaseGuard()
}
