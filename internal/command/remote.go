package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unsafe"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/pubsub"
)

// Far is another server, or a cluster of them, on which handles work: see store/remote. A row encodes the call,
// and its codec reads the reply. Where a handle wants what no command says, the arguments have a method far.
type Far interface {
	// Do runs a request, which is borrowed. The error of a server is one of ErrorOf. The reply is valid
	// beside an *UnconfirmedError.
	Do(ctx context.Context, q *Request) (reply.Value, error)
	// Near reports whether reads of a key may be run on the target's engine, and Fetch brings keys there.
	// Fetch counts each key as a hit or a miss.
	Near(engine.Key) bool
	Fetch(context.Context, []engine.Key)
	// NearStats returns the hits and misses that Fetch has counted.
	NearStats() (hits, misses int64)
	// Shards yields the servers that a scan of all keys has to visit, in order. One may be yielded twice.
	Shards(context.Context) iter.Seq2[Far, error]
	// Subscribe returns when the server knows of the subscription. Gap is called where messages may be missing.
	Subscribe(ctx context.Context, k pubsub.Kind, name string, to pubsub.Subscriber, gap func()) (end func(), err error)
	// Transact runs an optimistic transaction, and repeats it after a conflict.
	Transact(context.Context, FarTx) error
	// Watch begins an optimistic transaction that is not repeated.
	Watch(ctx context.Context, db int, keys []engine.Key) (Watching, error)
	Stats() FarStats
	Close()
	fmt.Stringer
}

// FarStats is store.RemoteStats.
type FarStats struct {
	Calls, Errors, Unknown, Retries, Redirects, Connections, Dials, DialFailures int64
}

// FarTx describes a transaction on another server.
type FarTx struct {
	DB       int
	Keys     []engine.Key // to load before Func runs
	ReadOnly bool
	Func     func(*Target) error
}

// ErrLocal is returned by the [Far] of a transaction for a request that must run on the transaction's local copies.
var ErrLocal = errors.New("reside: the call runs on local copies")

// Watching is a watch of keys on another server.
type Watching interface {
	// Update runs a transaction, unless a watched key has changed.
	Update(context.Context, FarTx) error
	Changed() bool
	Close()
}

// Request is a call for another server: one command, or some that are run as one and have an array for their reply.
type Request struct {
	Of       *Info // the row
	DB       int
	Keys     []engine.Key // or a channel; none of what is about all keys
	Commands [][][]byte
	Script   *Lua     // that the command names by its hash
	Waits    bool     // the command blocks until its reply is not null
	Swaps    bool     // the reply is the value that the command overwrites
	Scan     *FarScan // of a command with a cursor
}

// FarScan is the state that a scan on another server keeps between its pages.
type FarScan struct {
	Conn     uint64 // the connection that produced the cursor
	Restarts int
}

// farCall makes a request.
type farCall struct {
	Request
	ctx      context.Context
	to       Far
	argsType *argsType
	args     anyArgs // those of the last call, whose memory the next one of its kind uses
	walker   arg.Walker
	words    [][]byte
}

// encode returns the words of arguments of the call's row. They are valid until the next call.
func (c *farCall) encode(args anyArgs) [][]byte {
	c.walker.Encode()
	c.argsType.walk(args, &c.walker, false)
	return c.walker.Encoded()
}

var farCalls = sync.Pool{New: func() any { return new(farCall) }}

func newFarCall(ctx context.Context, t *Target, of *Info, keys []engine.Key) *farCall {
	c := farCalls.Get().(*farCall)
	c.ctx, c.to, c.words = ctx, t.Far, c.words[:0]
	c.Request = Request{Of: of, DB: t.DB, Keys: append(c.Keys[:0], keys...), Commands: c.Commands[:0]}
	return c
}

// own adds the row's command, once.
func (c *farCall) own(a anyArgs) *farCall {
	from := len(c.words)
	for name := range strings.SplitSeq(c.Of.Name, "|") {
		c.words = append(c.words, bytesOf(name))
	}
	c.words = append(c.words, c.encode(a)...)
	c.Commands = append(c.Commands, c.words[from:])
	return c
}

// and adds another command.
func (c *farCall) and(name string, words ...[]byte) *farCall {
	from := len(c.words)
	c.words = append(append(c.words, bytesOf(name)), words...)
	c.Commands = append(c.Commands, c.words[from:])
	return c
}

func (c *farCall) do() (reply.Value, error) { return c.to.Do(c.ctx, &c.Request) }

func bytesOf(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

func digitsOf(n int64) []byte { return strconv.AppendInt(nil, n, 10) }

// doFar runs a row on another server, or runs work on a copy of the key if the near cache has one.
func doFar[A, R any](ctx context.Context, t *Target, r *Row[A, R], keys []engine.Key, given A, take func(R) error, work func(*engine.Tx) error) error {
	if done, err := t.beginFar(ctx, &r.untyped.Base, keys, work); done {
		return err
	}
	c := r.untyped.newFarCall(ctx, t, keys)
	a, ok := c.args.(*A)
	if !ok {
		a = new(A)
	}
	*a, c.args = given, a
	res, err := callFar(c, r, a)
	farCalls.Put(c)
	if err == nil {
		return take(res)
	}
	if err == ErrLocal {
		return t.runKeys(ctx, r.untyped.needs, keys, work)
	}
	if Unconfirmed(err) {
		if failed := take(res); failed != nil {
			return errors.Join(ErrUnknown, failed)
		}
	}
	return remoteError(err, &r.untyped.Info, keys)
}

// beginFar refuses a call that may not run, or serves it from the near cache. done is false if it must be sent.
func (t *Target) beginFar(ctx context.Context, row *Base, keys []engine.Key, work func(*engine.Tx) error) (done bool, err error) {
	switch {
	case t.Tx != nil:
		err = cmp.Or(t.Tx.Check(row.needs), ctx.Err())
		return err != nil, err
	case t.Engine != nil && t.Engine.InTx(ctx):
		return true, engine.ErrInTx
	}
	return t.runNear(ctx, row, keys, work)
}

// runNear runs work on the near cache, fetching its keys once if necessary. done is false if the
// command has to be sent to the server.
func (t *Target) runNear(ctx context.Context, row *Base, keys []engine.Key, work func(*engine.Tx) error) (done bool, err error) {
	if len(keys) != 1 && row.Name != "mget" || !row.readsValue() {
		return false, nil
	}
	for _, k := range keys {
		if !t.Far.Near(k) {
			return false, nil
		}
	}
	if err := ctx.Err(); err != nil {
		return true, err
	}
	if len(keys) == 1 { // the fast path, in which the engine counts the hit
		if _, err := runner.RunKey(ctx, t.Engine, row.needs, keys[0], work); err != engine.ErrKeyNotReplicated {
			return true, err
		}
	}
	t.Far.Fetch(ctx, slices.Clone(keys)) // the clone keeps the caller's keys on its stack
	_, err = runner.Run(ctx, t.Engine, row.needs, keys, func(tx *engine.Tx) error { return tx.WithoutStats(work) })
	return err != engine.ErrKeyNotReplicated, WithKeys(err, keys...)
}

// readsValue reports whether a copy of its key is all that the command needs. A scan's cursor is for one table;
// and of a group's changes trackers do not hear.
func (i *Info) readsValue() bool {
	return (i.readsTogether() || i.Flags.Has(ReadOnly) && (i.Group == "string" || i.Group == "bitmap")) && !strings.HasSuffix(i.Name, "scan")
}

//go:noinline
func (r *untypedRow) newFarCall(ctx context.Context, t *Target, keys []engine.Key) *farCall {
	c := newFarCall(ctx, t, &r.Info, keys)
	c.argsType, c.Waits = &r.argsType, r.wait != nil
	return c
}

// callFar sends the command and decodes its reply.
func callFar[A, R any](c *farCall, r *Row[A, R], a *A) (res R, err error) {
	if special, ok := c.args.(interface{ far(*farCall) (R, error) }); ok {
		return special.far(c)
	}
	codec := r.reply
	if codec == nil {
		codec = r.replyBy(a)
	}
	if codec.Get == nil {
		return res, ErrFar
	}
	v, err := c.own(c.args).do()
	if err == nil || Unconfirmed(err) {
		res = codec.Get(v)
		c.findPoppedKey(&res)
	}
	return res, err
}

// findPoppedKey sets the index of the key in the result of a pop from several keys. It ignores other results.
func (c *farCall) findPoppedKey(result any) {
	switch p := result.(type) {
	case *Popped:
		p.At = placeOf(c.Keys, p.Key)
	case *ZPopped:
		p.At = placeOf(c.Keys, p.Key)
	}
}

// ErrFar is of what needs all data in the process.
var ErrFar = errors.New("reside: the store is on a server, and this needs its data in the process")

// placeOf is that of a key among some, 0 if it is none of them.
func placeOf(keys []engine.Key, name []byte) int {
	return max(slices.IndexFunc(keys, func(k engine.Key) bool { return string(k.B) == string(name) }), 0)
}
