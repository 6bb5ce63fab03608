package txn

import (
	"context"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/wire"
)

// local is the engine that holds a transaction's copies and stubs.
type local struct {
	eng     *engine.Engine
	handles handles.Registry // for the scripts that run on eng, and the tracer
	db      int
	scratch int // a database that handles cannot select
	clock   serverClock
	table   func() *command.Table
	walker  arg.Walker
	direct  bool   // a command of the transaction's own is running, for which every key counts as loaded
	effects []byte // those of the last call or command
}

func newLocal(db int, table func() *command.Table) *local {
	l := &local{db: db, scratch: max(db+1, 16), clock: serverClock{now: time.Now()}, table: table}
	l.eng = engine.New(engine.Options{Stripes: 1, Databases: l.scratch + 1, Clock: &l.clock, KeepSeenKeys: true})
	l.eng.Attach(l.eng.Tap(func(r engine.Record) { l.effects = append(l.effects, r.Effects...) }))
	return l
}

// decode parses and validates the command w for database db. It returns the command's metadata and a call that is
// ready to run.
func (l *local) decode(db int, w Args) (*command.Info, command.Keyed, error) {
	named, nameLen := l.table().FindCalled(w)
	if named == nil {
		return nil, nil, errNeedsCopy
	}
	if !named.Spec.CheckArity(len(w)) {
		return nil, nil, arg.ErrArity(named.Meta().Name)
	}
	call, ok := named.NewCall().(command.Keyed)
	if !ok {
		return nil, nil, errNeedsCopy
	}
	return named.Meta(), call, call.Decode(&l.walker, w[nameLen:], db)
}

// exec runs commands on the local engine only, without queueing them for the commit, and returns the last reply.
func (l *local) exec(commands ...Args) (reply.Value, error) { return l.execIn(l.db, commands...) }

func (l *local) execIn(db int, commands ...Args) (reply.Value, error) {
	out := wire.Writer{Proto: 2}
	for _, w := range commands {
		_, call, err := l.decode(db, w)
		out.Reset()
		if err == nil {
			err = l.run(func(tx *engine.Tx) error { return call.Run(tx, &out) })
		}
		if err != nil {
			return reply.Value{}, err
		}
	}
	v, _ := parse(out.Buf)
	return v, nil
}

// restore sets k in the local engine to the value in a DUMP payload. deadline is the expiration time in Unix
// milliseconds, or zero for none.
func (l *local) restore(k engine.Key, payload []byte, deadline int64) error {
	return l.run(func(tx *engine.Tx) error {
		return command.RestoreInTx(tx, command.RestoreArgs{
			Key:     k,
			Payload: payload,
			TTL:     deadline,
			AbsTTL:  true,
			Replace: true,
		})
	})
}

func (l *local) run(work runner.Work) error {
	l.direct = true
	l.effects = l.effects[:0]
	defer func() { l.direct = false }()
	_, err := runner.Run(context.Background(), l.eng, runner.AllKeys, nil, work)
	return err
}
