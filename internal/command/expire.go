package command

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// ExpireArgs are the arguments of EXPIRE, PEXPIRE, EXPIREAT and PEXPIREAT.
type ExpireArgs struct {
	Key            engine.Key
	Time           int64
	NX, XX, GT, LT bool
}

func expireWalk(name string) func(*ExpireArgs, *arg.Walker) {
	return func(a *ExpireArgs, w *arg.Walker) {
		w.Key(&a.Key, arg.RW|arg.Update)
		if strings.HasPrefix(name, "unix-time") {
			w.As("unix-time")
		}
		w.LateInt(name, &a.Time)
		for w.OptionsOr(func(word []byte) error { return arg.Errf("Unsupported option %s", arg.CString(word, len(word))) }) {
			w.Begin("condition", "oneof")
			w.Flag("NX", &a.NX)
			w.Flag("XX", &a.XX)
			w.Flag("GT", &a.GT)
			w.Flag("LT", &a.LT)
			w.End()
		}
		switch {
		case !w.Decoding():
		case a.NX && (a.XX || a.GT || a.LT):
			w.Fail(arg.Errf("NX and XX, GT or LT options at the same time are not compatible"))
		case a.GT && a.LT:
			w.Fail(arg.Errf("GT and LT options at the same time are not compatible"))
		}
	}
}

// SetConditions sets the NX, XX, GT and LT options.
func (a *ExpireArgs) SetConditions(nx, xx, gt, lt bool) {
	a.NX = nx
	a.XX = xx
	a.GT = gt
	a.LT = lt
}

func expireDef(name, since, timeArg, summary string, unit Unit) *Def[ExpireArgs, bool] {
	return withFastPath(define(Info{Name: name, Group: "generic", Since: since, Flags: Write | Fast, ACL: "keyspace",
		Summary: summary}, expireWalk(timeArg),
		func(tx *engine.Tx, a ExpireArgs) (bool, error) { return expire(tx, a, unit, name) }, &reply.Flag), expireFast(unit))
}

// expireFast returns the fast path for a positive TTL without conditions.
func expireFast(unit Unit) fastOp[ExpireArgs, bool] {
	return func(ctx context.Context, e *engine.Engine, a ExpireArgs, accessTime uint32) (_ bool, m engine.CommitPoint, ok bool) {
		ttl, ok := TTL{unit, a.Time}.Relative()
		if !ok || a.NX || a.XX || a.GT || a.LT {
			return false, m, false
		}
		return e.ExpireFast(ctx, &a.Key, ttl, accessTime, nil)
	}
}

// The commands that set the expiration time of a key.
var (
	Expire    = expireDef("expire", "1.0.0", "seconds", "Makes a key expire after a number of seconds.", Seconds)
	PExpire   = expireDef("pexpire", "2.6.0", "milliseconds", "Makes a key expire after a number of milliseconds.", Millis)
	ExpireAt  = expireDef("expireat", "1.2.0", "unix-time-seconds", "Makes a key expire at a Unix time in seconds.", AtSec)
	PExpireAt = expireDef("pexpireat", "2.6.0", "unix-time-milliseconds", "Makes a key expire at a Unix time in milliseconds.", AtMilli)
)

func expire(tx *engine.Tx, a ExpireArgs, unit Unit, name string) (bool, error) {
	at, err := TTL{unit, a.Time}.deadline(tx, name)
	if err != nil {
		return false, err
	}
	e, err := tx.Lookup(a.Key)
	if e == nil || !a.allows(e.Deadline(), at) {
		return false, err
	}
	if at <= tx.Now() {
		return tx.Delete(a.Key)
	}
	return tx.SetDeadline(a.Key, at)
}

// allows reports whether the NX, XX, GT and LT options allow changing the expiration time old to newTime. If old is
// 0, the key has no expiration, which counts as infinitely late.
func (a *ExpireArgs) allows(old, newTime int64) bool {
	switch {
	case a.NX && !WhenNoTTL.allows(old, newTime),
		a.XX && !WhenHasTTL.allows(old, newTime),
		a.GT && !WhenGreater.allows(old, newTime),
		a.LT && !WhenLess.allows(old, newTime):
		return false
	}
	return true
}

// The results of TTL and related commands for a key that is missing or has no TTL.
const (
	KeyMissing = -2
	KeyNoTTL   = -1
)

func ttlDef(name, since, summary string, show func(at, now int64) int64) *Def[KeyArgs, int64] {
	return define(Info{Name: name, Group: "generic", Since: since, Flags: ReadOnly | Fast, ACL: "keyspace",
		Summary: summary}, (*KeyArgs).read,
		func(tx *engine.Tx, a KeyArgs) (int64, error) {
			e, err := tx.LookupNoTouch(a.Key)
			switch {
			case e == nil:
				return KeyMissing, err
			case e.Deadline() == 0:
				return KeyNoTTL, nil
			}
			return formatDeadline(tx, e.Deadline(), show), nil
		}, &reply.Int)
}

// The commands that return the TTL or expiration time of a key.
var (
	TTLOf       = ttlDef("ttl", "1.0.0", "Returns a key's remaining TTL in seconds.", func(at, now int64) int64 { return (max(at-now, 0) + 500) / 1000 })
	PTTL        = ttlDef("pttl", "2.6.0", "Returns a key's remaining TTL in milliseconds.", func(at, now int64) int64 { return max(at-now, 0) })
	ExpireTime  = ttlDef("expiretime", "7.0.0", "Returns the Unix time in seconds at which a key expires.", func(at, _ int64) int64 { return at/1000 + (at%1000+500)/1000 })
	PExpireTime = ttlDef("pexpiretime", "7.0.0", "Returns the Unix time in milliseconds at which a key expires.", func(at, _ int64) int64 { return at })
)

func (a *KeyArgs) update(w *arg.Walker) { w.Key(&a.Key, arg.RW|arg.Update) }

// Persist defines PERSIST.
var Persist = define(Info{Name: "persist", Group: "generic", Since: "2.2.0", Flags: Write | Fast, ACL: "keyspace",
	Summary: "Clears a key's TTL."},
	(*KeyArgs).update, func(tx *engine.Tx, a KeyArgs) (bool, error) {
		e, err := tx.Lookup(a.Key)
		if e == nil || e.Deadline() == 0 {
			return false, err
		}
		return tx.SetDeadline(a.Key, 0)
	}, &reply.Flag)

// The values of store.When, which are the conditions NX, XX, GT and LT.
const (
	IfNoTTL = iota + 1
	IfTTL
	IfLonger
	IfSooner
)

// ExpireAfter runs PEXPIRE for the typed API. All of conds must hold.
func ExpireAfter[W ~uint8](ctx context.Context, t *Target, key engine.Key, ttl time.Duration, conds []W) (bool, error) {
	return Value(ctx, t, PExpire, key, expireArgs(key, MillisOf(ttl), conds))
}

// ExpireAtTime runs PEXPIREAT for the typed API. All of conds must hold.
func ExpireAtTime[W ~uint8](ctx context.Context, t *Target, key engine.Key, at time.Time, conds []W) (bool, error) {
	return Value(ctx, t, PExpireAt, key, expireArgs(key, MillisAt(at), conds))
}

func expireArgs[W ~uint8](key engine.Key, millis int64, conds []W) ExpireArgs {
	a := ExpireArgs{Key: key, Time: millis}
	a.SetConditions(slices.Contains(conds, IfNoTTL), slices.Contains(conds, IfTTL),
		slices.Contains(conds, IfLonger), slices.Contains(conds, IfSooner))
	return a
}
