package remote

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/event"
	"github.com/residedb/reside/internal/runner"
	"github.com/residedb/reside/store"
)

// watch is an optimistic transaction, on a connection of its own. Its function wants results at once, which MULTI
// does not give. So it runs on copies, and what it has changed is sent:
//
//	WATCH, DUMP of each key that it uses ▸ the function, in a draft ▸ MULTI, its effects, EXEC
type watch struct {
	*servers
	db    int
	conn  *dedicated
	keys  []engine.Key // all that are watched
	unpin func()
	// around runs the commit; a shadow has its say there.
	around func(q *command.Request, commit func() error) error

	mu            sync.Mutex // of the connection
	over, changed bool
}

func (s *servers) Watch(ctx context.Context, db int, keys []engine.Key) (command.Watching, error) {
	return s.watch(ctx, db, keys)
}

func (s *servers) watch(ctx context.Context, db int, keys []engine.Key) (*watch, error) {
	if len(keys) == 0 {
		return nil, store.ErrNoKeys
	}
	w := &watch{servers: s, db: db, around: func(_ *command.Request, commit func() error) error { return commit() }}
	w.unpin = s.pin(keys)
	err := s.retry(ctx, policy{}, func(prev *failure) (err error) {
		if w.conn, err = s.dedicate(ctx, db, keys, prev); err != nil {
			return err
		}
		w.keys = nil
		if err = w.add(ctx, keys); err != nil {
			w.conn.release()
		}
		return err
	})
	if s.count.call(err) != nil {
		w.unpin()
		return nil, err
	}
	return w, nil
}

// add watches more keys. The near cache forgets them, as a change from before may not have reached it yet.
func (w *watch) add(ctx context.Context, keys []engine.Key) error {
	words := []string{"WATCH"}
	for _, k := range keys {
		if words = append(words, string(k.B)); k.DB != w.db {
			return fmt.Errorf("%w: a transaction there has keys of one database", store.ErrRemote)
		}
	}
	if w.keys = append(w.keys, keys...); w.conn.cluster && inOneSlot(w.keys) != nil {
		return inOneSlot(w.keys)
	}
	_, err := w.conn.ask(ctx, words...)
	if w.near != nil {
		w.near.drop(keys)
	}
	return err
}

// Changed asks the server. What cannot be found out counts as a change, as Update would fail, too.
func (w *watch) Changed() bool {
	if !w.mu.TryLock() { // by Update, which finds out itself
		return false
	}
	defer w.mu.Unlock()
	if !w.over && !w.changed {
		v, err := w.conn.ask(w.life, "CLIENT", "INFO")
		w.changed = err != nil || dirty.Match(v.Text)
	}
	return w.changed
}

var dirty = regexp.MustCompile(` flags=\w*d`)

func (w *watch) Close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.over = true
	w.conn.release()
	w.unpin()
}

func (w *watch) Update(ctx context.Context, keys []engine.Key, fn func(context.Context, *command.Target) error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	commands, err := w.draft(ctx, slices.Concat(w.keys, keys), fn)
	if err == nil {
		err = w.around(&command.Request{Of: &transaction, DB: w.db, Keys: w.keys, Commands: commands}, func() error { return w.commit(ctx, commands) })
	}
	w.changed = err == store.ErrChanged
	return err
}

// transaction stands for commands that write together.
var transaction = command.Info{Name: "exec", Flags: command.Write}

// draft runs the function until it has copies of all keys that it uses, and returns what it has done.
func (w *watch) draft(ctx context.Context, wanted []engine.Key, fn func(context.Context, *command.Target) error) ([][][]byte, error) {
	now, err := w.conn.ask(ctx, "TIME")
	if err != nil {
		return nil, w.lost(ctx, err)
	}
	e := newDraft(w.db, time.Unix(int64(now.At(0).Float()), 1000*int64(now.At(1).Float())))
	defer e.Close()
	e.KeepPart(func(db int, key []byte) bool {
		has := slices.ContainsFunc(w.keys, func(k engine.Key) bool { return k.DB == db && string(k.B) == string(key) })
		if !has {
			wanted = append(wanted, engine.KeyOf(key).In(db))
		}
		return has
	})
	var commands, messages [][][]byte
	_, err = e.Listen(ctx, func(events []engine.Event) { messages = appendMessages(messages, events) })
	for len(wanted) > 0 && (err == nil || err == store.ErrOutside) {
		if err := w.fetch(ctx, e, wanted); err != nil {
			return nil, err
		}
		wanted = nil
		commands, err = recorded(e, func() error {
			return runner.Update(ctx, e, runner.Plan{}, func(ctx context.Context, in *runner.Session) error {
				if err := fn(ctx, &command.Target{Engine: e, Tx: in, DB: w.db, Far: w.servers}); len(wanted) == 0 {
					return err
				}
				return store.ErrOutside
			})
		})
	}
	return append(commands, messages...), err
}

func appendMessages(commands [][][]byte, events []engine.Event) [][][]byte {
	for _, e := range events {
		if e.Name == event.Message {
			commands = append(commands, wordsOf("PUBLISH", e.Key, e.Other))
		}
	}
	return commands
}

// fetch watches keys and copies them. It fails if any has changed, so the function sees one moment.
func (w *watch) fetch(ctx context.Context, e *engine.Engine, keys []engine.Key) error {
	if err := w.add(ctx, keys); err != nil {
		return w.lost(ctx, err)
	}
	var commands [][][]byte
	for _, k := range keys {
		commands = append(commands, imageCommands(k)...)
	}
	v, err := w.conn.pipeline(ctx, append(commands, wordsOf("CLIENT", "INFO"))...)
	if err != nil {
		return w.lost(ctx, err)
	}
	if dirty.Match(v.At(len(commands)).Text) {
		return store.ErrChanged
	}
	for i := 0; i < len(keys) && err == nil; i++ {
		err = imageOf(reply.Value{Kids: v.Kids[2*i:]}).putInto(e, keys[i])
	}
	return err
}

// lost is ErrChanged for an error that has ended the watch before anything was written: the caller begins anew.
func (w *watch) lost(ctx context.Context, err error) error {
	f := failureOf(err)
	if f.retryable(false) {
		return cmp.Or(w.ended(ctx), store.ErrChanged)
	}
	return f.err
}

func (w *watch) commit(ctx context.Context, commands [][][]byte) error {
	if w.near != nil {
		w.near.drop(w.keys)
		defer w.near.drop(w.keys)
	}
	v, err := w.conn.exec(ctx, commands)
	switch {
	case err != nil && failureOf(err).outcome == uncertain:
		return unknown(failureOf(err).err)
	case err != nil:
		return w.lost(ctx, err)
	case !v.There():
		return store.ErrChanged
	}
	return w.conn.confirm(ctx, w.keys)
}
