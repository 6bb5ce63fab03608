package txn

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/internal/engine/runner"
)

// Args holds the name and the arguments of one command.
type Args = [][]byte

// A Conn is the transaction's own connection to the primary.
type Conn interface {
	// Read adds keys to those that the transaction uses, sends commands in one round trip, and returns all their
	// replies, including error replies. An error ends the attempt; it is [runner.ErrChanged] if a watched key changed.
	Read(ctx context.Context, keys []engine.Key, commands []Args) ([]reply.Value, error)
	// Eval is like Read for args, which calls script by its SHA1. Read must have received the script's keys.
	Eval(ctx context.Context, script *command.Lua, args Args) (reply.Value, error)
	// AwaitTurn is called before the transaction reads items; see [command.Turns].
	AwaitTurn(ctx context.Context, items []command.Item)
	// TimeByScript is like Read for TIME, on a server that refuses that command. Read must have received a key.
	TimeByScript(ctx context.Context) (reply.Value, error)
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
var errNeedsCopy = errors.New("txn: internal signal: fetch whole copies of the call's keys from the server before running the call")

// A Tx is one attempt of a transaction. It is the [command.Remote] and the [runner.Draft] of the handles that join it.
// It is not safe for concurrent use.
type Tx struct {
	command.Remote
	config  Config
	conn    Conn
	local   *local
	session *runner.Session

	keys    map[string]*key
	watched [][]byte
	queue   []Args
	guards  []guard
	notices []notice
	err     error        // the failure that ended the attempt
	changed command.Item // the cause of a conflict, if it is known

	prepared bool // Do has loaded all keys of the next local call
	call     call
}

// New returns a Tx for one attempt of an optimistic transaction on database db. The caller must call [Tx.Close].
func New(config Config, conn Conn, db int, readOnly bool) *Tx {
	t := &Tx{Remote: config.Server, config: config, conn: conn, local: newLocal(db, config.Commands), keys: map[string]*key{}}
	t.session = runner.NewDraftSession(t, readOnly)
	t.local.eng.SetKeyFilter(t.hasCopy)
	return t
}

// Target returns the command.Target that routes the calls of typed handles into this transaction.
func (t *Tx) Target() *command.Target {
	return &command.Target{Engine: t.local.eng, Handles: &t.local.handles, Tx: t.session, DB: t.local.db, Remote: t}
}

// Err returns the error that ended this attempt of the transaction, or nil. It does so even if the user's
// transaction function ignored the error.
func (t *Tx) Err() error { return t.err }

// Close releases the transaction's local copies of keys. Later calls on handles bound to the transaction fail with
// [engine.ErrTxDone].
func (t *Tx) Close() {
	t.session.Close()
	t.local.eng.Close()
}

// Load watches and prefetches keys in one round trip, before the user's transaction function accesses them. It omits
// the keys of tables, which use guards instead, unless they are among those that are watched already.
func (t *Tx) Load(ctx context.Context, watched, keys []engine.Key) error {
	for _, k := range keys {
		if _, isTable := protected.Table.Parse(k.B); !isTable {
			watched = append(watched, k)
		}
	}
	return t.WatchKeys(ctx, watched)
}

// Do handles the request q, made by a typed handle inside the transaction. It returns [command.ErrLocal] if the
// caller must instead run the command on the local engine, which holds the downloaded keys.
func (t *Tx) Do(ctx context.Context, q *command.Request) (reply.Value, error) {
	switch {
	case t.err != nil:
		return reply.Value{}, t.err
	case q.Info.Name == "publish":
		return t.publish(ctx, q)
	case q.Info.Group == "pubsub", q.Info.Name == "time":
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
	if dependsOnTime(q) {
		if err := t.refreshClock(ctx); err != nil {
			return reply.Value{}, err
		}
	}
	if v, err := t.doPending(ctx, q); err != errNeedsCopy {
		return v, err
	}
	keys, err := t.load(ctx, q.Keys, overwrites(q))
	if err != nil {
		return reply.Value{}, err
	}
	if continuesOnServer(q) {
		return t.continueScan(ctx, q, keys[0])
	}
	if sources := sourcesOf(q, keys); !allCopied(sources) {
		if canForward(q, keys) {
			// A JSON path that the server lacks is evaluated on the copy.
			if v, err := t.forward(ctx, q); !q.PathRejected(err) {
				return v, err
			}
		}
		if v, err := t.doPartial(ctx, q, keys); err != errNeedsCopy {
			return v, err
		}
		if q.AvoidsDownload {
			return reply.Value{}, nil
		}
		if err := t.download(ctx, sources); err != nil {
			return reply.Value{}, err
		}
	}
	if err := t.loadBloomSettings(ctx, q, keys); err != nil {
		return reply.Value{}, err
	}
	if readsGroups(q) {
		t.guardCopies(keys...)
	}
	t.prepared = !strings.HasPrefix(q.Info.Name, "sort") // BY and GET name more keys
	return reply.Value{}, command.ErrLocal
}

// DoOnCopy downloads the keys of q, which has one command, and runs that command on them. It queues the changes for
// the commit, and returns the reply that a Reside server would send.
func (t *Tx) DoOnCopy(ctx context.Context, q *command.Request) (reply.Value, error) {
	keys, err := t.load(ctx, q.Keys, false)
	if err == nil {
		err = t.download(ctx, keys)
	}
	if err != nil {
		return reply.Value{}, err
	}
	v, err := t.local.exec(q.Commands[0])
	if err != nil {
		return reply.Value{Kind: reply.Error, Text: []byte(command.ErrorText(err))}, err
	}
	effects := t.local.effects
	t.local.effects = nil // later commands must not overwrite them
	t.err = t.record(ctx, effects)
	return v, t.err
}

// publish queues the PUBLISH request q for the commit, and returns the channel's current number of subscribers.
func (t *Tx) publish(ctx context.Context, q *command.Request) (reply.Value, error) {
	n, err := command.Subscribers(ctx, &command.Target{DB: q.DB, Remote: t.Remote}, q.Keys[0])
	if err == nil {
		t.queue = append(t.queue, clone(q.Commands[0]))
	}
	return integer(n), err
}

// forward sends the read-only request q to the server and returns the reply. Even if q has several commands it
// needs no MULTI, because WATCH detects any change between them.
func (t *Tx) forward(ctx context.Context, q *command.Request) (reply.Value, error) {
	commands := q.Commands
	first := commands[0]
	switch {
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
	if q.Scan != nil {
		q.Scan.Conn = ownConn
	}
	return single(replies), nil
}

// conflict ends this attempt of the transaction with runner.ErrChanged, which it returns. It is called when a key
// turns out to have changed on the server.
func (t *Tx) conflict() error {
	t.err = runner.ErrChanged
	return t.err
}

// roundTrip sends commands to the server with [Conn.Read] and returns the replies. An error ends this attempt of
// the transaction, and later calls return the same error.
func (t *Tx) roundTrip(ctx context.Context, keys []engine.Key, commands []Args) (replies []reply.Value, err error) {
	if t.err == nil {
		replies, t.err = t.conn.Read(ctx, keys, commands)
	}
	return replies, t.err
}

// read sends commands to the server in one round trip and returns the replies. It fails if any reply is an error.
// The commands may use only keys that were passed to t.introduce earlier, which is how the connection chooses its
// cluster node.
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

// readOne sends the command w to the server and returns its reply, or an error for an error reply. The transaction
// must already have registered the command's keys with the connection.
func (t *Tx) readOne(ctx context.Context, w Args) (reply.Value, error) {
	replies, err := t.read(ctx, w)
	if err != nil {
		return reply.Value{}, err
	}
	return replies[0], nil
}
