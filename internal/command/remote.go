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

// Remote is another server, or a cluster of them, on which handles work: see store/remote. A row encodes the call,
// and its codec reads the reply. Where a handle wants what no command says, the arguments have a method far.
type Remote interface {
	// Do runs a request, which is borrowed. The error of a server is one of ParseError. The reply is valid
	// beside an *UnconfirmedError.
	Do(ctx context.Context, q *Request) (reply.Value, error)
	// Near reports whether reads of a key may be run on the target's engine, and Fetch brings keys there.
	// Fetch counts each key as a hit or a miss.
	Near(engine.Key) bool
	Fetch(context.Context, []engine.Key)
	// NearStats returns the hits and misses that Fetch has counted.
	NearStats() (hits, misses int64)
	// Shards yields the servers that a scan of all keys has to visit, in order. One may be yielded twice.
	Shards(context.Context) iter.Seq2[Remote, error]
	// Subscribe returns when the server knows of the subscription. Gap is called where messages may be missing.
	Subscribe(ctx context.Context, k pubsub.Kind, name string, to pubsub.Subscriber, gap func()) (end func(), err error)
	// Transact runs an optimistic transaction, and repeats it after a conflict.
	Transact(context.Context, RemoteTx) error
	// Watch begins an optimistic transaction that is not repeated.
	Watch(ctx context.Context, db int, keys []engine.Key) (RemoteWatch, error)
	Stats() RemoteStats
	Close()
	fmt.Stringer
}

// RemoteStats is store.RemoteStats.
type RemoteStats struct {
	Calls, Errors, Unknown, Retries, Redirects, Connections, Dials, DialFailures int64
}

// RemoteTx describes a transaction on another server.
type RemoteTx struct {
	DB       int
	Keys     []engine.Key // to load before Func runs
	ReadOnly bool
	Func     func(*Target) error
}

// ErrLocal is returned by the [Remote] of a transaction for a request that must run on the transaction's local copies.
var ErrLocal = errors.New("reside: the call runs on local copies")

// RemoteWatch is a watch of keys on another server.
type RemoteWatch interface {
	// Update runs a transaction, unless a watched key has changed.
	Update(context.Context, RemoteTx) error
	Changed() bool
	Close()
}

// Request is a call for another server: one command, or some that are run as one and have an array for their reply.
type Request struct {
	Info       *Info // the row
	DB         int
	Keys       []engine.Key // or a channel; none of what is about all keys
	Commands   [][][]byte
	Script     *Lua        // that the command names by its hash
	Blocking   bool        // the command blocks until its reply is not null
	ReturnsOld bool        // the reply is the value that the command overwrites
	Scan       *RemoteScan // of a command with a cursor
}

// RemoteScan is the state that a scan on another server keeps between its pages.
type RemoteScan struct {
	Conn     uint64 // the connection that produced the cursor
	Restarts int
}

// remoteCall makes a request.
type remoteCall struct {
	Request
	ctx      context.Context
	remote   Remote
	argsType *argsType
	args     anyArgs // those of the last call, whose memory the next one of its kind uses
	walker   arg.Walker
	argv     [][]byte
}

// encode returns the words of arguments of the call's row. They are valid until the next call.
func (c *remoteCall) encode(args anyArgs) [][]byte {
	c.walker.Encode()
	c.argsType.walk(args, &c.walker, false)
	return c.walker.Encoded()
}

var remoteCalls = sync.Pool{New: func() any { return new(remoteCall) }}

func newRemoteCall(ctx context.Context, t *Target, info *Info, keys []engine.Key) *remoteCall {
	c := remoteCalls.Get().(*remoteCall)
	c.ctx, c.remote, c.argv = ctx, t.Remote, c.argv[:0]
	c.Request = Request{Info: info, DB: t.DB, Keys: append(c.Keys[:0], keys...), Commands: c.Commands[:0]}
	return c
}

// addSelf adds the row's command, once.
func (c *remoteCall) addSelf(a anyArgs) *remoteCall {
	from := len(c.argv)
	for name := range strings.SplitSeq(c.Info.Name, "|") {
		c.argv = append(c.argv, bytesOf(name))
	}
	c.argv = append(c.argv, c.encode(a)...)
	c.Commands = append(c.Commands, c.argv[from:])
	return c
}

// add adds another command.
func (c *remoteCall) add(name string, args ...[]byte) *remoteCall {
	from := len(c.argv)
	c.argv = append(append(c.argv, bytesOf(name)), args...)
	c.Commands = append(c.Commands, c.argv[from:])
	return c
}

func (c *remoteCall) do() (reply.Value, error) { return c.remote.Do(c.ctx, &c.Request) }

func bytesOf(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

func formatInt(n int64) []byte { return strconv.AppendInt(nil, n, 10) }

// doRemote runs a row on another server, or runs work on a copy of the key if the near cache has one.
func doRemote[A, R any](ctx context.Context, t *Target, r *Def[A, R], keys []engine.Key, given A, take func(R) error, work func(*engine.Tx) error) error {
	if done, err := t.beginRemote(ctx, &r.untyped.Base, keys, work); done {
		return err
	}
	c := r.untyped.newRemoteCall(ctx, t, keys)
	a, ok := c.args.(*A)
	if !ok {
		a = new(A)
	}
	*a, c.args = given, a
	res, err := callRemote(c, r, a)
	remoteCalls.Put(c)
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

// beginRemote refuses a call that may not run, or serves it from the near cache. done is false if it must be sent.
func (t *Target) beginRemote(ctx context.Context, def *Base, keys []engine.Key, work func(*engine.Tx) error) (done bool, err error) {
	switch {
	case t.Tx != nil:
		err = cmp.Or(t.Tx.Check(def.needs), ctx.Err())
		return err != nil, err
	case t.Engine != nil && t.Engine.InTx(ctx):
		return true, engine.ErrInTx
	}
	return t.runNear(ctx, def, keys, work)
}

// runNear runs work on the near cache, fetching its keys once if necessary. done is false if the
// command has to be sent to the server.
func (t *Target) runNear(ctx context.Context, def *Base, keys []engine.Key, work func(*engine.Tx) error) (done bool, err error) {
	if len(keys) != 1 && def.Name != "mget" || !def.nearCacheable() {
		return false, nil
	}
	for _, k := range keys {
		if !t.Remote.Near(k) {
			return false, nil
		}
	}
	if err := ctx.Err(); err != nil {
		return true, err
	}
	if len(keys) == 1 { // the fast path, in which the engine counts the hit
		if _, err := runner.RunKey(ctx, t.Engine, def.needs, keys[0], work); err != engine.ErrKeyNotReplicated {
			return true, err
		}
	}
	t.Remote.Fetch(ctx, slices.Clone(keys)) // the clone keeps the caller's keys on its stack
	_, err = runner.Run(ctx, t.Engine, def.needs, keys, func(tx *engine.Tx) error { return tx.WithoutStats(work) })
	return err != engine.ErrKeyNotReplicated, WithKeys(err, keys...)
}

// nearCacheable reports whether a copy of its key is all that the command needs. A scan's cursor is for one table;
// and of a group's changes trackers do not hear.
func (i *Info) nearCacheable() bool {
	return (i.sharedRead() || i.Flags.Has(ReadOnly) && (i.Group == "string" || i.Group == "bitmap")) && !strings.HasSuffix(i.Name, "scan")
}

//go:noinline
func (r *untypedDef) newRemoteCall(ctx context.Context, t *Target, keys []engine.Key) *remoteCall {
	c := newRemoteCall(ctx, t, &r.Info, keys)
	c.argsType, c.Blocking = &r.argsType, r.wait != nil
	return c
}

// callRemote sends the command and decodes its reply.
func callRemote[A, R any](c *remoteCall, r *Def[A, R], a *A) (res R, err error) {
	if special, ok := c.args.(interface{ far(*remoteCall) (R, error) }); ok {
		return special.far(c)
	}
	codec := r.reply
	if codec == nil {
		codec = r.replyBy(a)
	}
	if codec.Get == nil {
		return res, ErrRemoteUnsupported
	}
	v, err := c.addSelf(c.args).do()
	if err == nil || Unconfirmed(err) {
		res = codec.Get(v)
		c.findPoppedKey(&res)
	}
	return res, err
}

// findPoppedKey sets the index of the key in the result of a pop from several keys. It ignores other results.
func (c *remoteCall) findPoppedKey(result any) {
	switch p := result.(type) {
	case *Popped:
		p.KeyIndex = keyIndex(c.Keys, p.Key)
	case *ZPopped:
		p.KeyIndex = keyIndex(c.Keys, p.Key)
	}
}

// ErrRemoteUnsupported is of what needs all data in the process.
var ErrRemoteUnsupported = errors.New("reside: operation is not supported by a remote store; it requires an in-process store")

// keyIndex is that of a key among some, 0 if it is none of them.
func keyIndex(keys []engine.Key, name []byte) int {
	return max(slices.IndexFunc(keys, func(k engine.Key) bool { return string(k.B) == string(name) }), 0)
}
