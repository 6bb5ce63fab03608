package command

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/handles"
)

// This file decides where a call runs if it involves two targets. A call must never run on other data than its handles
// point to.

// ErrOtherStore is returned by a call that combines different stores, databases or transactions.
var ErrOtherStore = errors.New("reside: the call combines different stores, databases or transactions")

// Join returns the target of a handle at t whose In method has received to. If that is a transaction of another
// store or database, calls at the result fail. t is nil for a zero handle.
func (t *Target) Join(to *Target) *Target {
	if t == nil || (t.Engine == to.Engine && t.DB == to.DB) {
		return to
	}
	return t.joinOther(to, t.DB)
}

// JoinAnyDB is like Join for a handle that does not depend on the transaction's database.
func (t *Target) JoinAnyDB(to *Target) *Target {
	if t == nil || t.Engine == to.Engine {
		return to
	}
	return t.joinOther(to, to.DB)
}

// joinOther implements Join for a handle that needs the database db.
func (t *Target) joinOther(to *Target, db int) *Target {
	// A store or the result of Tx.Select is an explicit choice.
	if to.Selected || to.Tx == nil {
		return to
	}
	if !t.SameData(to) {
		return failingTarget(fmt.Errorf("%w: In received a transaction of another store than the handle's; "+
			"create the handle on the store that runs the transaction", ErrOtherStore))
	}
	if db != to.DB {
		return failingTarget(fmt.Errorf("%w: the handle is for database %d, but In received a transaction on database %d; "+
			"pass tx.Select(%[2]d) to In", ErrOtherStore, db, to.DB))
	}
	return to
}

// With returns the target of a call at t that also uses the key of a handle at other. That is t if the call can reach
// that key, and otherwise a target at which it fails. other is nil for a zero handle.
func (t *Target) With(other *Target) *Target {
	switch {
	case t == other:
		return t
	case other == nil:
		return failingTarget(fmt.Errorf("%w: an argument is a zero handle, which belongs to no store", ErrOtherStore))
	case other.Tx != nil && other.Tx != t.Tx:
		return failingTarget(fmt.Errorf("%w: an argument is in a transaction that the receiver has not joined; "+
			"call In(tx) on the receiver", ErrOtherStore))
	case !t.SameData(other):
		return failingTarget(fmt.Errorf("%w: an argument is a handle of another store than the receiver; "+
			"create all handles of a call on one store", ErrOtherStore))
	}
	return t
}

// SameData reports whether t and other belong to one store, or to clients that are known to reach the same servers.
func (t *Target) SameData(other *Target) bool {
	eng, remote := cmp.Or(t.Owner, t).Client()
	otherEng, otherRemote := cmp.Or(other.Owner, other).Client()
	if eng == otherEng {
		return true
	}
	client, ok := remote.(interface{ SameServers(Remote) bool })
	return ok && client.SameServers(otherRemote)
}

// failingTarget returns a target at which every call fails with err. It lets a method without an error result, such as
// In, report a mistake, and adds no check to the calls of other handles.
func failingTarget(err error) *Target {
	e := engine.New(engine.Options{Stripes: 1, Databases: 1})
	e.Disable(err)
	return &Target{Engine: e, Handles: new(handles.Registry)}
}
