package command

import (
	"context"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// MGet defines MGET.
var MGet = define(Info{Name: "mget", Group: "string", Since: "1.0.0", Flags: ReadOnly | Fast,
	Summary: "Returns the string values of keys, or null for missing or non-string keys."},
	(*KeysArgs).read, mget, &reply.Bulks)

func mget(tx *engine.Tx, a KeysArgs) ([][]byte, error) {
	values := make([][]byte, len(a.Keys))
	for i, k := range a.Keys {
		e, err := tx.Lookup(k)
		if err != nil {
			return nil, err
		}
		if e != nil && e.Kind() == engine.String {
			values[i] = nonNil(e.Bytes())
		}
	}
	return values, nil
}

// MSetArgs are the arguments of MSET and MSETNX.
type MSetArgs struct {
	Pairs []arg.Pair

	TTL TTL // as for SET; only for MSET in the typed API
}

func (a *MSetArgs) update(w *arg.Walker) { w.KeyValues("mset", &a.Pairs, arg.OW|arg.Update) }
func (a *MSetArgs) insert(w *arg.Walker) { w.KeyValues("msetnx", &a.Pairs, arg.OW|arg.Insert) }

// MSet and MSetNX define MSET and MSETNX.
var (
	MSet = withFastPath(define(Info{Name: "mset", Group: "string", Since: "1.0.1", Flags: Write | DenyOOM,
		Summary: "Sets the string values of several keys atomically."},
		(*MSetArgs).update, mset, &reply.OK), msetFast)
	MSetNX = define(Info{Name: "msetnx", Group: "string", Since: "1.0.1", Flags: Write | DenyOOM,
		Summary: "Sets the string values of several keys atomically if none of them exists."},
		(*MSetArgs).insert, msetNX, &reply.Flag)
)

func msetFast(ctx context.Context, e *engine.Engine, a *MSetArgs, accessTime uint32, out *wire.Writer) (m engine.CommitPoint, ok bool) {
	if m, ok = e.SetManyFast(ctx, a.Pairs, accessTime); ok {
		out.SimpleString("OK")
	}
	return m, ok
}

func mset(tx *engine.Tx, a MSetArgs) (r reply.None, err error) {
	for _, p := range a.Pairs {
		if a.TTL.Unit == NoTTL {
			err = tx.PutString(p.Key, p.Value, 0)
		} else {
			_, err = setString(tx, SetArgs{Key: p.Key, Value: p.Value, TTL: a.TTL})
		}
		if err != nil {
			return r, err
		}
	}
	return r, nil
}

func msetNX(tx *engine.Tx, a MSetArgs) (bool, error) {
	for _, p := range a.Pairs {
		if e, err := tx.Lookup(p.Key); e != nil || err != nil {
			return false, err
		}
	}
	_, err := mset(tx, a)
	return err == nil, err
}
