package command

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/engine"
)

var timeInfo = Info{Name: "time", Group: "server"}

// Now returns the wall-clock time of t's engine or remote server, as TIME does.
func Now(ctx context.Context, t *Target) (time.Time, error) {
	err := ctx.Err()
	switch {
	case t.Tx != nil:
		err = cmp.Or(t.Tx.Check(0), err)
	case t.Engine.InTx(ctx):
		err = engine.ErrInTx
	case t.Engine.Closed():
		err = t.Engine.Err()
	}
	if err != nil {
		return time.Time{}, err
	}
	if t.Remote == nil {
		return t.Engine.Wall().Round(0), nil
	}
	c := newRemoteCall(ctx, t, &timeInfo, nil)
	defer remoteCalls.Put(c)
	v, err := c.add("time").do()
	if err != nil {
		return time.Time{}, err
	}
	seconds, _ := strconv.ParseInt(string(v.At(0).Text), 10, 64)
	micros, _ := strconv.ParseInt(string(v.At(1).Text), 10, 64)
	return time.Unix(seconds, micros*1000), nil
}
