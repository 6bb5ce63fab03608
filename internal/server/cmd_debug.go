package server

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// errDebugOff has Redis's exact text, because clients match on it.
var errDebugOff = arg.Errf("DEBUG command not allowed. If the enable-debug-command option is set to \"local\", you can run it from a local connection, " +
	"otherwise you need to set this option in the configuration file, and then restart the server.")

func debugDefs() []command.Command {
	return []command.Command{
		command.DefineSession(command.Info{Name: "debug", Group: "server", Since: "1.0.0",
			Flags:   command.Admin | command.NoScript | command.Loading | command.Stale | command.Protected | command.WholeStore,
			Summary: "A container for commands that inspect and test the server."}, (*debugArgs).walk, (*conn).debug, &funcCodec),
	}
}

type debugArgs struct{ words [][]byte }

func (a *debugArgs) walk(w *arg.Walker) { w.List("subcommand", &a.words) }

// debugCommand is a DEBUG subcommand with its minimum and maximum number of arguments.
type debugCommand struct {
	min, max int
	// run is nil for RELOAD and LOADAOF, which begin their own transactions.
	run debugRun
}

type debugRun func(c *conn, tx *engine.Tx, args [][]byte) (replyFunc, error)

func (c *conn) debugCommand(name []byte) (debugCommand, bool) {
	switch lower(name) {
	case "reload":
		return debugCommand{0, 3, nil}, true
	case "loadaof":
		return debugCommand{0, 0, nil}, true
	case "sleep":
		return debugCommand{1, 1, debugSleep}, true
	case "object":
		return debugCommand{1, 1, withExpired(debugObject)}, true
	case "set-active-expire":
		return debugCommand{1, 1, debugActiveExpire}, true
	case "set-disable-deny-scripts":
		return debugCommand{1, 1, debugInScripts}, true
	case "protocol":
		return debugCommand{1, 1, debugProtocol}, true
	case "digest":
		return debugCommand{0, 0, withExpired(debugDigest)}, true
	case "digest-value":
		return debugCommand{0, maxArgs, withExpired(debugDigestValue)}, true
	case "htstats-key":
		return debugCommand{1, 2, withExpired(debugTable)}, true
	case "quicklist-packed-threshold":
		return debugCommand{1, 1, debugThreshold}, true
	case "populate":
		return debugCommand{1, 3, debugPopulate}, true
	case "error":
		return debugCommand{1, 1, debugError}, true
	case "help":
		return debugCommand{0, 0, debugHelp}, true
	}
	return debugCommand{}, false
}

const maxArgs = 1 << 30

func (c *conn) debug(a debugArgs) (reply replyFunc, err error) {
	d, known := c.debugCommand(a.words[0])
	if n := len(a.words) - 1; !known || n < d.min || n > d.max {
		return nil, arg.Errf("unknown subcommand or wrong number of arguments for '%s'. Try DEBUG HELP.", a.words[0])
	}
	if d.run == nil {
		return c.debugReload()
	}
	refused := c.withAllKeys(func(tx *engine.Tx) { reply, err = d.run(c, tx, a.words[1:]) })
	return reply, cmp.Or(refused, err)
}

// debugReload implements DEBUG RELOAD and DEBUG LOADAOF: it saves the data, reads it back, and replaces the data in
// memory. Because it always saves first, disk and memory cannot differ, so RELOAD's options have no effect.
func (c *conn) debugReload() (replyFunc, error) {
	switch {
	case c.srv.persist == nil:
		return nil, errInMemory
	case c.tx != nil:
		return nil, arg.Errf("DEBUG RELOAD and LOADAOF can not be used in a transaction")
	}
	c.sock.HandOver()
	return okReply, saveError(c.srv.persist.Reload(c.srv.ctx))
}

func okReply(w *wire.Writer) { w.SimpleString("OK") }

// debugSleep implements DEBUG SLEEP. It holds the whole store while it sleeps, so all clients block as on a busy
// server. Closing the server ends the sleep.
func debugSleep(c *conn, _ *engine.Tx, args [][]byte) (replyFunc, error) {
	seconds, _ := strconv.ParseFloat(string(args[0]), 64)
	if !(0 < seconds && seconds < math.MaxInt64/1e9) {
		seconds = 0 // converting it would give different results on different processors
	}
	timer := time.NewTimer(time.Duration(seconds * float64(time.Second)))
	defer timer.Stop()
	c.sock.HandOver()
	select {
	case <-timer.C:
	case <-c.srv.ctx.Done():
	}
	return okReply, nil
}

func (c *conn) key(b []byte) engine.Key { return engine.KeyOf(b).In(c.db) }

func debugActiveExpire(c *conn, tx *engine.Tx, args [][]byte) (replyFunc, error) {
	off := string(args[0]) == "0"
	c.srv.expiryOff.Store(off)
	tx.SetActiveExpire(!off)
	return okReply, nil
}

// debugInScripts implements DEBUG SET-DISABLE-DENY-SCRIPTS.
func debugInScripts(c *conn, _ *engine.Tx, args [][]byte) (replyFunc, error) {
	n, _ := arg.ParseInt(args[0])
	c.srv.debugInScripts.Store(n != 0)
	return okReply, nil
}

// scriptsMayDebug reports whether argv is a DEBUG PROTOCOL or DEBUG SLEEP that DEBUG SET-DISABLE-DENY-SCRIPTS has
// allowed scripts to call. Redis then allows all commands, but the others cannot run inside a script's transaction.
func (s *Server) scriptsMayDebug(cmd *command.Named, argv [][]byte) bool {
	if !s.debugInScripts.Load() || cmd.Meta().Name != "debug" {
		return false
	}
	subcommand := lower(argv[1])
	return subcommand == "protocol" || subcommand == "sleep"
}

// debugThreshold implements DEBUG QUICKLIST-PACKED-THRESHOLD. It only validates the argument, because list elements
// of all sizes are stored in the same way.
func debugThreshold(_ *conn, _ *engine.Tx, args [][]byte) (replyFunc, error) {
	if n, ok := ParseMemory(string(args[0])); !ok || n > 4<<30 {
		return nil, arg.Errf("argument must be a memory value bigger than 1 and smaller than 4gb")
	}
	return okReply, nil
}

// debugPopulate implements DEBUG POPULATE. It leaves existing keys unchanged.
func debugPopulate(c *conn, tx *engine.Tx, args [][]byte) (replyFunc, error) {
	count, ok := arg.ParseInt(args[0])
	if !ok || count < 0 {
		return nil, arg.Errf("value is out of range, must be positive")
	}
	prefix := "key"
	var size int64
	if len(args) > 1 {
		prefix = string(args[1])
	}
	if len(args) > 2 {
		size, ok = arg.ParseInt(args[2])
		if !ok || size < 0 || size > wire.DefaultBulk {
			return nil, arg.Errf("value is out of range, must be positive")
		}
	}
	for i := range count {
		if err := c.srv.ctx.Err(); err != nil {
			return nil, err
		}
		k := c.key(fmt.Appendf(nil, "%s:%d", prefix, i))
		if e, err := tx.LookupNoEffects(k); err != nil || e != nil {
			continue
		}
		value := fmt.Appendf(nil, "value:%d", i)
		if size > 0 {
			value = append(value, make([]byte, max(size-int64(len(value)), 0))...)[:size]
		}
		if err := tx.PutString(k, value, 0); err != nil {
			return nil, err
		}
	}
	return okReply, nil
}

func debugError(_ *conn, _ *engine.Tx, args [][]byte) (replyFunc, error) {
	text := string(args[0])
	return func(w *wire.Writer) { w.Error(text) }, nil
}

func debugHelp(*conn, *engine.Tx, [][]byte) (replyFunc, error) {
	lines := command.Help("DEBUG",
		"DIGEST", "    Output a hex signature representing the current DB content.",
		"DIGEST-VALUE <key> [<key> ...]", "    Output a hex signature of the values of all the specified keys.",
		"ERROR <string>", "    Return a Redis protocol error with <string> as message. Useful for clients", "    unit tests to simulate Redis errors.",
		"HTSTATS-KEY <key>", "    Like HTSTATS but for the hash table stored at <key>'s value.",
		"OBJECT <key>", "    Show low level info about `key` and associated value.",
		"LOADAOF", "    Flush the AOF buffers on disk and reload the AOF in memory.",
		"POPULATE <count> [<prefix>] [<size>]", "    Create <count> string keys named key:<num>. If <prefix> is specified then", "    it is used instead of the 'key' prefix.",
		"PROTOCOL <type>", "    Reply with a test value of the specified type. <type> can be: string,", "    integer, double, bignum, null, array, set, map, attrib, push, verbatim,", "    true, false.",
		"RELOAD [option ...]", "    Save the RDB on disk and reload it back to memory.",
		"SET-ACTIVE-EXPIRE <0|1>", "    Setting it to 0 disables expiring keys in background when they are not", "    accessed (otherwise the Redis behavior). Setting it to 1 reenables back the", "    default.",
		"SET-DISABLE-DENY-SCRIPTS <0|1>", "    Setting it to 1 lets scripts call DEBUG PROTOCOL and DEBUG SLEEP.",
		"QUICKLIST-PACKED-THRESHOLD <size>", "    Sets the threshold for elements to be inserted as plain vs packed nodes",
		"SLEEP <seconds>", "    Stop the server for <seconds>. Decimals allowed.")
	return func(w *wire.Writer) {
		w.Array(len(lines))
		for _, l := range lines {
			w.SimpleString(l)
		}
	}, nil
}

// protocolSamples returns the replies of DEBUG PROTOCOL by type name.
func protocolSamples() map[string]replyFunc {
	return map[string]replyFunc{
		"string":  func(w *wire.Writer) { w.BulkString("Hello World") },
		"integer": func(w *wire.Writer) { w.Int(12345) },
		"double":  func(w *wire.Writer) { w.Double(3.141) },
		"bignum":  func(w *wire.Writer) { w.BigNumber("1234567999999999999999999999999999999") },
		"null":    (*wire.Writer).Null,
		"array": func(w *wire.Writer) {
			w.Array(3)
			w.Int(0)
			w.Int(1)
			w.Int(2)
		},
		"set": func(w *wire.Writer) {
			w.Set(3)
			w.Int(0)
			w.Int(1)
			w.Int(2)
		},
		"map": func(w *wire.Writer) {
			w.Map(3)
			w.Int(0)
			w.Bool(false)
			w.Int(1)
			w.Bool(true)
			w.Int(2)
			w.Bool(false)
		},
		"attrib": putAttribute,
		"push": func(w *wire.Writer) {
			w.Push(2)
			w.BulkString("server-cpu-usage")
			w.Int(42)
		},
		"verbatim": func(w *wire.Writer) { w.Verbatim("txt", "This is a verbatim\nstring") },
		"true":     func(w *wire.Writer) { w.Bool(true) },
		"false":    func(w *wire.Writer) { w.Bool(false) },
	}
}

func putAttribute(w *wire.Writer) {
	if w.Proto >= 3 {
		w.Attribute(1)
		w.BulkString("key-popularity")
		w.Array(2)
		w.BulkString("key:123")
		w.Int(90)
	}
	w.BulkString("Some real reply following the attribute")
}

func debugProtocol(c *conn, _ *engine.Tx, args [][]byte) (replyFunc, error) {
	name := strings.ToLower(string(args[0]))
	sample, known := protocolSamples()[name]
	switch {
	case !known:
		return nil, arg.Errf("Wrong protocol type name. Please use one of the following: string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false")
	case name == "push" && c.out.Proto < 3:
		return nil, arg.Errf("RESP2 is not supported by this command")
	}
	return sample, nil
}

// withExpired wraps a DEBUG subcommand so that it also sees keys that have expired but are still in memory.
func withExpired(run debugRun) debugRun {
	return func(c *conn, tx *engine.Tx, args [][]byte) (reply replyFunc, err error) {
		tx.WithExpired(func() { reply, err = run(c, tx, args) })
		return reply, err
	}
}

// debugObject implements DEBUG OBJECT. The lru field is the key's access data in the encoding of the eviction
// policy.
func debugObject(c *conn, tx *engine.Tx, args [][]byte) (replyFunc, error) {
	e, err := lookupDebugKey(c, tx, args[0])
	if err != nil {
		return nil, err
	}
	size, err := command.SerializedLen(e)
	if err != nil {
		return nil, err
	}
	text := fmt.Sprintf("Value at:%p refcount:1 encoding:%s serializedlength:%d lru:%d lru_seconds_idle:%d", e, e.Encoding(), size, e.LRU(), e.Idle(tx.Wall()))
	return func(w *wire.Writer) { w.SimpleString(text) }, nil
}

// lookupDebugKey returns the entry of the named key without side effects, or command.ErrNoSuchKey.
func lookupDebugKey(c *conn, tx *engine.Tx, name []byte) (*engine.Entry, error) {
	e, err := tx.LookupNoEffects(c.key(name))
	if e == nil && err == nil {
		err = command.ErrNoSuchKey
	}
	return e, err
}

func debugDigest(c *conn, tx *engine.Tx, _ [][]byte) (replyFunc, error) {
	d, err := datasetDigest(tx, c.srv.eng.Databases())
	return func(w *wire.Writer) { w.SimpleString(hex.EncodeToString(d[:])) }, err
}

func debugDigestValue(c *conn, tx *engine.Tx, args [][]byte) (replyFunc, error) {
	digests := make([]digest, len(args))
	for i, name := range args {
		e, err := tx.LookupNoEffects(c.key(name))
		if err != nil {
			return nil, err
		}
		if e != nil {
			digests[i].value(e)
		}
	}
	return func(w *wire.Writer) {
		w.Array(len(digests))
		for _, d := range digests {
			w.SimpleString(hex.EncodeToString(d[:]))
		}
	}, nil
}

// debugTable implements DEBUG HTSTATS-KEY, which describes the hash table of a collection.
func debugTable(c *conn, tx *engine.Tx, args [][]byte) (replyFunc, error) {
	e, err := lookupDebugKey(c, tx, args[0])
	if err != nil {
		return nil, err
	}
	t, ok := e.Collection().(interface{ Buckets() int })
	if !ok || t.Buckets() == 0 {
		return nil, arg.Errf("The value stored at the specified key is not represented using an hash table")
	}
	text := fmt.Sprintf("Hash table 0 stats (main hash table):\n table size: %d\n number of elements: %d\n", t.Buckets(), e.Collection().Len())
	return func(w *wire.Writer) { w.Verbatim("txt", text) }, nil
}
