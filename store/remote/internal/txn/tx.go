package txn

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// Args holds the name and the arguments of one command.
type Args = [][]byte

// A Conn is the transaction's own connection to the primary.
type Conn interface {
	// Read adds keys to those that the transaction uses, sends commands in one round trip, and returns all their
	// replies, including error replies. An error ends the attempt; it is [runner.ErrChanged] if a watched key changed.
	Read(ctx context.Context, keys []engine.Key, commands []Args) ([]reply.Value, error)
}

// Config holds the settings that the transactions of one store share.
type Config struct {
	Server   command.Remote        // serves calls that are not about keys
	Commands func() *command.Table // returns the table of all commands on data
	Small    int64                 // the size in bytes up to which a key is downloaded at its first use
	Limit    int64                 // the size in bytes above which a key is never downloaded
}

// ErrTooLarge is wrapped by the error of a call that needs a copy of a key that is larger than [Config.Limit].
var ErrTooLarge = errors.New("remote: key too large for a transaction")

// errNeedsCopy reports that a call cannot be served without a whole copy of its keys.
var errNeedsCopy = errors.New("txn: key must be downloaded before this call can run")

// A Tx is one attempt of a transaction. It is the [command.Remote] and the [runner.Draft] of the handles that join it.
// It is not safe for concurrent use.
type Tx struct {
	command.Remote
	config  Config
	conn    Conn
	local   *local
	session *runner.Session

	keys   map[string]*key
	queue  []Args
	guards []guard
	err    error // the failure that ended the attempt

	prepared bool // Do has loaded all keys of the next local call
	call     call
}

// New returns an attempt on database db. The caller must call [Tx.Close].
func New(config Config, conn Conn, db int, readOnly bool) *Tx {
	t := &Tx{Remote: config.Server, config: config, conn: conn, local: newLocal(db, config.Commands), keys: map[string]*key{}}
	t.session = runner.NewDraftSession(t, readOnly)
	t.local.eng.SetKeyFilter(t.hasCopy)
	return t
}

// Target returns the target through which handles join the transaction.
func (t *Tx) Target() *command.Target {
	return &command.Target{Engine: t.local.eng, Tx: t.session, DB: t.local.db, Remote: t}
}

// Err returns the failure that ended the attempt, even if the transaction's function has ignored it.
func (t *Tx) Err() error { return t.err }

// Close releases the local copies. Later calls of handles fail with [engine.ErrTxDone].
func (t *Tx) Close() {
	t.session.Close()
	t.local.eng.Close()
}

// Load watches and loads keys in one round trip, before the function uses them.
func (t *Tx) Load(ctx context.Context, keys []engine.Key) error {
	_, err := t.load(ctx, keys, false)
	return err
}

// Do serves a call of a handle. It returns [command.ErrLocal] if the call must run on the local copies.
func (t *Tx) Do(ctx context.Context, q *command.Request) (reply.Value, error) {
	switch {
	case t.err != nil:
		return reply.Value{}, t.err
	case q.Info.Name == "publish":
		return t.publish(ctx, q)
	case q.Info.Group == "pubsub":
		return t.Remote.Do(ctx, q)
	case len(q.Keys) == 0:
		return reply.Value{}, fmt.Errorf("%w: %s in a transaction", command.ErrRemoteUnsupported, strings.ToUpper(q.Info.Name))
	}
	v, err := t.doKeys(ctx, q)
	if err == nil && q.Blocking && !v.NotNull() {
		err = engine.ErrEmpty
	}
	return v, err
}

func (t *Tx) doKeys(ctx context.Context, q *command.Request) (reply.Value, error) {
	if v, err := t.doPending(ctx, q); err != errNeedsCopy {
		return v, err
	}
	keys, err := t.load(ctx, q.Keys, overwrites(q))
	if err != nil {
		return reply.Value{}, err
	}
	if sources := sourcesOf(q, keys); !allCopied(sources) {
		if canForward(q, keys) {
			return t.forward(ctx, q)
		}
		if v, err := t.doPartial(ctx, q, keys); err != errNeedsCopy {
			return v, err
		}
		if err := t.download(ctx, sources); err != nil {
			return reply.Value{}, err
		}
	}
	if readsGroups(q) {
		t.guardCopies(keys...)
	}
	t.prepared = !strings.HasPrefix(q.Info.Name, "sort") // BY and GET name more keys
	return reply.Value{}, command.ErrLocal
}

// publish queues a message and returns the number of the channel's subscribers.
func (t *Tx) publish(ctx context.Context, q *command.Request) (reply.Value, error) {
	n, err := command.Subscribers(ctx, &command.Target{DB: q.DB, Remote: t.Remote}, q.Keys[0])
	if err == nil {
		t.queue = append(t.queue, clone(q.Commands[0]))
	}
	return integer(n), err
}

// forward sends a read to the server. A request of several commands needs no MULTI, since its keys are watched.
func (t *Tx) forward(ctx context.Context, q *command.Request) (reply.Value, error) {
	commands := q.Commands
	switch first := commands[0]; {
	case q.Script != nil:
		commands = []Args{append(stringArgs("EVAL_RO", q.Script.Source), first[2:]...)}
	case q.Info.Name == "xread":
		if i := index(first[:len(first)-2*len(q.Keys)], "BLOCK"); i > 0 {
			commands = []Args{append(first[:i:i], first[i+2:]...)}
		}
	}
	replies, err := t.read(ctx, commands...)
	if err != nil {
		return reply.Value{}, err
	}
	return single(replies), nil
}

// conflict ends the attempt because a key has changed.
func (t *Tx) conflict() error {
	t.err = runner.ErrChanged
	return t.err
}

// roundTrip calls [Conn.Read] and records its error, which ends the attempt.
func (t *Tx) roundTrip(ctx context.Context, keys []engine.Key, commands []Args) (replies []reply.Value, err error) {
	if t.err == nil {
		replies, t.err = t.conn.Read(ctx, keys, commands)
	}
	return replies, t.err
}

// read sends commands about keys that are already in use. It fails if any reply is an error.
func (t *Tx) read(ctx context.Context, commands ...Args) ([]reply.Value, error) {
	if len(commands) == 0 {
		return nil, nil
	}
	replies, err := t.roundTrip(ctx, nil, commands)
	if err == nil {
		err = firstError(replies)
	}
	return replies, err
}

// readOne sends one command about keys that are already in use, and returns its reply. An error reply is an error.
func (t *Tx) readOne(ctx context.Context, w Args) (reply.Value, error) {
	replies, err := t.read(ctx, w)
	if err != nil {
		return reply.Value{}, err
	}
	return replies[0], nil
}
