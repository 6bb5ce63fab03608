// Package replay runs commands that another server has run already: those of its append-only files, and
// those that it sends to its replicas. What has expired is seen, as that server tells of every key that it
// has dropped.
package replay

import (
	"bytes"
	"context"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/wire"
	"github.com/residedb/reside/persist/aof"
)

// Runner runs commands on an engine, one after another.
type Runner struct {
	// Before is asked in each transaction that the runner begins for a command on data, unless it is nil. With an
	// error the command is not run.
	Before func() error

	eng    *engine.Engine
	table  *command.Table
	calls  []command.Call // by the command's place in the table
	walker arg.Walker
	out    wire.Writer // of the last reply
	db     int
}

// NoExpiry is the first millisecond there was: nothing has expired by then.
const NoExpiry = int64(1)

// New makes a runner whose commands begin with database 0.
func New(e *engine.Engine) *Runner {
	t := command.NewTable(append(command.Defs(), command.RestoreAsking))
	return &Runner{eng: e, table: t, calls: make([]command.Call, t.Len()), out: wire.Writer{Proto: 2}}
}

// Select chooses the database of the commands to come.
func (r *Runner) Select(db int) { r.db = db }

// DB is the database of the commands to come.
func (r *Runner) DB() int { return r.db }

// Do runs a command, in a transaction if there is one. aof.ErrUnknown is of one that this library does not have.
func (r *Runner) Do(tx *engine.Tx, argv [][]byte) error {
	r.out.Reset()
	switch {
	case Is(argv[0], "select"):
		return r.selectDB(argv[1:])
	case Is(argv[0], "function"):
		return r.function(tx, argv)
	case Is(argv[0], "cluster"):
		return r.cluster(tx, argv)
	case Is(argv[0], "msetex"):
		return r.msetex(tx, argv)
	}
	cmd, call, err := r.decode(argv)
	if err != nil {
		return err
	}
	now := NoExpiry
	if m := cmd.Meta(); hasRelativeTTL(m.Name, argv) || m.Group == "stream" { // where nothing is delivered in the future
		now = r.eng.Now()
	}
	if tx != nil {
		err = r.runInTx(tx, call, now)
	} else {
		err = r.runInNewTx(call, cmd.Needs, now)
	}
	if err == engine.ErrEmpty {
		err = nil
	}
	return err
}

// Is reports whether a word is a name, in any case.
func Is(token []byte, name string) bool {
	return len(token) == len(name) && bytes.EqualFold(token, []byte(name))
}

// Name is that of a command for errors and reports, as "XGROUP|CREATE".
func (r *Runner) Name(argv [][]byte) string {
	if _, nameLen := r.table.FindCalled(argv); nameLen == 2 || len(argv) > 1 && (Is(argv[0], "function") || Is(argv[0], "cluster")) {
		return aof.NameOf(argv[0]) + "|" + aof.NameOf(argv[1])
	}
	return aof.NameOf(argv[0])
}

// Reply is that of the last command, in RESP2.
func (r *Runner) Reply() []byte { return r.out.Buf }

// Keys are those that a command on data names, borrowed until the next call. Its name is in lower case.
func (r *Runner) Keys(argv [][]byte) (name string, keys []engine.Key, err error) {
	cmd, _, err := r.decode(argv)
	if err != nil {
		return "", nil, err
	}
	return cmd.Meta().Name, r.walker.Keys, nil
}

func (r *Runner) decode(argv [][]byte) (*command.Named, command.Keyed, error) {
	if len(argv) == 3 && Is(argv[0], "delifeq") { // the condition held on the server
		argv = [][]byte{[]byte("DEL"), argv[1]}
	}
	cmd, nameLen := r.table.FindCalled(argv)
	if cmd == nil {
		return nil, nil, aof.ErrUnknown
	}
	if !cmd.Spec.CheckArity(len(argv)) {
		return nil, nil, arg.ErrArity(cmd.Meta().Name)
	}
	call, ok := r.callOf(cmd).(command.Keyed)
	if !ok {
		return nil, nil, aof.ErrUnknown
	}
	switch cmd.Meta().Name {
	case "hpexpireat":
		argv = clampDeadline(argv, 2)
	case "set":
		argv = plainSet(argv)
	case "hsetex":
		argv = plainHSetEx(argv)
	case "xadd", "xtrim":
		argv = stripLimit(argv)
	}
	return cmd, call, call.Decode(&r.walker, argv[nameLen:], r.db)
}

func (r *Runner) callOf(cmd *command.Named) command.Call {
	if r.calls[cmd.ID] == nil {
		r.calls[cmd.ID] = cmd.NewCall()
	}
	return r.calls[cmd.ID]
}

// stripLimit is XADD or XTRIM without LIMIT. Redis tells how far it has trimmed by = in the place of ~, and leaves
// that option behind, which a client could not say so.
func stripLimit(argv [][]byte) [][]byte {
	for i := 2; i+1 < len(argv); i++ {
		switch {
		case Is(argv[i], "limit"):
			return stripLimit(slices.Concat(argv[:i], argv[i+2:]))
		case Is(argv[i], "maxlen"), Is(argv[i], "minid"):
			if i++; Is(argv[i], "~") {
				return argv
			} else if Is(argv[i], "=") {
				i++
			}
		case !Is(argv[i], "nomkstream"):
			return argv
		}
	}
	return argv
}

// runInTx runs a command in a transaction, whose time is the real one behind it.
func (r *Runner) runInTx(tx *engine.Tx, call command.Keyed, now int64) error {
	tx.SetReplaying()
	tx.SetNow(now)
	err := call.Run(tx, &r.out)
	tx.SetNow(0)
	if err != engine.ErrRestart {
		tx.ResetArena()
	}
	return err
}

// runInNewTx runs a command as a transaction of its own.
func (r *Runner) runInNewTx(call command.Keyed, needs runner.Needs, now int64) error {
	_, err := runner.Run(context.Background(), r.eng, needs&(runner.AllKeys|runner.Undo), r.walker.Keys, func(tx *engine.Tx) error {
		if r.Before != nil {
			if err := r.Before(); err != nil {
				return err
			}
		}
		return r.runInTx(tx, call, now)
	})
	return err
}

func (r *Runner) selectDB(argv [][]byte) error {
	if len(argv) != 1 {
		return arg.ErrArity("select")
	}
	n, ok := arg.ParseInt(argv[0])
	if !ok || n < 0 || n >= int64(r.eng.Databases()) {
		return engine.ErrDB
	}
	r.db = int(n)
	r.out.SimpleString("OK")
	return nil
}

// hasRelativeTTL reports whether a command has a time to live instead of a deadline. Redis
// writes deadlines; what others have written may have either.
func hasRelativeTTL(name string, argv [][]byte) bool {
	has := func(from int, tokens ...string) bool {
		for _, a := range argv[min(from, len(argv)):] {
			for _, w := range tokens {
				if bytes.EqualFold(a, []byte(w)) {
					return true
				}
			}
		}
		return false
	}
	switch name {
	case "expire", "pexpire", "hexpire", "hpexpire", "setex", "psetex":
		return true
	case "set":
		return len(argv) > 4 && has(3, "EX", "PX")
	case "getex", "hgetex", "hsetex":
		return has(2, "EX", "PX")
	case "restore", "restore-asking":
		return len(argv) > 3 && string(argv[2]) != "0" && !has(4, "ABSTTL")
	}
	return false
}
