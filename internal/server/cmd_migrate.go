package server

import (
	"net"
	"strconv"
	"strings"
	"syscall"

	"github.com/residedb/reside/internal/base/neterr"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/repl/propagate"
	"github.com/residedb/reside/internal/repl/replica"
)

func migrateDefs() []command.Command {
	return []command.Command{
		command.DefineSession(command.Info{Name: "migrate", Group: "generic", Since: "2.6.0", Flags: command.Write | command.WholeStore, ACL: "keyspace,dangerous",
			Scope: command.ScopeRefused, Summary: "Moves keys to another server."}, (*migrateArgs).walk, (*conn).migrate, &reply.Simple),
	}
}

// Errors of MIGRATE, with Redis's texts.
var (
	errMigrateKey = arg.Errf("When using MIGRATE KEYS option, the key argument must be set to the empty string")
	errConnecting = arg.Error{Code: "IOERR", Text: "error or timeout connecting to the client"}
	errWriting    = arg.Error{Code: "IOERR", Text: "error or timeout writing to target instance"}
	errReading    = arg.Error{Code: "IOERR", Text: "error or timeout reading to target instance"}
)

type migrateArgs struct {
	host, port          []byte
	key                 engine.Key
	db, timeout         int64
	keepSource, replace bool
	auth, auth2, many   bool
	username, password  []byte
	keys                []engine.Key
}

func (a *migrateArgs) walk(w *arg.Walker) {
	const moved = arg.RW | arg.Access | arg.Delete
	w.Bytes("host", &a.host)
	w.As("integer")
	w.Bytes("port", &a.port)
	w.Begin("key-selector", "oneof")
	w.Key(&a.key, moved)
	if w.Describing() {
		w.EmptyToken("empty-string")
	}
	w.End()
	w.LateInt("destination-db", &a.db)
	w.LateInt("timeout", &a.timeout)
	for w.Options() {
		w.Flag("COPY", &a.keepSource)
		w.Flag("REPLACE", &a.replace)
		w.Begin("authentication", "oneof")
		if w.OptionN("AUTH", 1, &a.auth) {
			w.Bytes("password", &a.password)
		}
		if w.OptionN("AUTH2", 2, &a.auth2) {
			w.Begin("auth2", "block")
			w.Bytes("username", &a.username)
			w.Bytes("password", &a.password)
			w.End()
		}
		w.End()
		if w.KeysOption("KEYS", &a.keys, moved|arg.Incomplete, &a.many) && len(a.key.B) > 0 {
			w.Fail(errMigrateKey)
			w.KeepKeys(0) // Redis reports this error before it checks permissions
		}
	}
}

// migrate implements MIGRATE. It keeps the keys locked while it talks to the target server, so no client sees them
// on both servers or on neither.
//
// The transaction must not restart once the keys have been sent. It could have to restart to lock more keys if it
// is part of an EXEC, or if any client is in a blocking command. In those cases migrate locks the whole store
// first.
func (c *conn) migrate(a migrateArgs) (status string, err error) {
	if !a.many {
		a.keys = []engine.Key{a.key}
	}
	work := func(tx *engine.Tx) (err error) {
		if c.tx != nil || c.srv.eng.HasWaiters() {
			if err := tx.NeedAll(); err != nil {
				return err
			}
		}
		status, err = c.srv.migrateKeys(tx, a)
		return err
	}
	c.sock.HandOver()
	if c.tx != nil {
		err = work(c.tx)
		return status, err
	}
	m, err := c.transact(runner.Undo, a.keys, work)
	c.addCommitPoint(m)
	return status, err
}

func (s *Server) migrateKeys(tx *engine.Tx, args migrateArgs) (string, error) {
	commands, keys, err := args.restores(tx, orElse(s.clustered(), "RESTORE-ASKING", "RESTORE"))
	if err != nil || len(keys) == 0 {
		return "NOKEY", err
	}
	in := s.dialConfig()
	in.Timeout = s.limitWait(millis(orElse(args.timeout > 0, args.timeout, 1000)))
	to, err := in.Connect(s.ctx, net.JoinHostPort(string(args.host), string(args.port)))
	if neterr.Is(err, syscall.ECONNREFUSED) {
		return "", errWriting // Redis learns of the refusal only when it writes
	}
	if err != nil {
		return "", errConnecting
	}
	defer to.Close()
	for _, words := range args.preamble() { // not pipelined: after a failed SELECT the keys would land in database 0
		if to.Send(propagate.AppendCommand(nil, words...)) != nil {
			return "", errWriting
		}
		if err := targetsReply(to); err != nil {
			return "", err
		}
	}
	if to.Send(commands) != nil {
		return "", errWriting
	}
	return "OK", args.conclude(tx, to, keys)
}

// restores returns the encoded commands that MIGRATE sends to the target server, one for each key in a.keys that
// exists, and the list of those keys. The parameter name is the command to use: RESTORE or RESTORE-ASKING.
func (a *migrateArgs) restores(tx *engine.Tx, name string) (commands []byte, keys []engine.Key, err error) {
	for _, k := range a.keys {
		payload, ttl, err := command.DumpWithTTL(tx, k)
		if err != nil {
			return nil, nil, err
		}
		if payload != nil {
			words := [][]byte{[]byte(name), k.B, strconv.AppendInt(nil, ttl, 10), payload, []byte("REPLACE")}
			commands = propagate.AppendCommand(commands, words[:orElse(a.replace, 5, 4)]...)
			keys = append(keys, k)
		}
	}
	return commands, keys, nil
}

func (a *migrateArgs) preamble() (commands [][]string) {
	switch {
	case a.auth2:
		commands = [][]string{{"AUTH", string(a.username), string(a.password)}}
	case a.auth:
		commands = [][]string{{"AUTH", string(a.password)}}
	}
	return append(commands, []string{"SELECT", strconv.FormatInt(a.db, 10)})
}

// conclude completes a MIGRATE by reading the target server's reply for each key. Unless COPY was given, it deletes
// locally each key that the target accepted. It returns the first error.
func (a *migrateArgs) conclude(tx *engine.Tx, to *replica.Conn, keys []engine.Key) (first error) {
	for _, k := range keys {
		err := targetsReply(to)
		if err == nil && !a.keepSource {
			_, err = tx.Delete(k)
		}
		if first == nil {
			first = err
		}
		if err == error(errReading) {
			break
		}
	}
	return first
}

func targetsReply(to *replica.Conn) error {
	line, err := to.Reply()
	if text, failed := strings.CutPrefix(line, "-"); failed {
		return arg.Errf("Target instance replied with error: %s", text)
	}
	if err != nil || line != "+OK" {
		return errReading
	}
	return nil
}
