package txn

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/ds/jsondoc"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/event"
	"github.com/residedb/reside/internal/repl/propagate"
)

// This file runs calls on the local copies, and turns their effects into commands for the commit.

// call is the state of the running local call.
type call struct {
	prepared bool         // Do has loaded all its keys
	hidden   []*key       // the stubs that it must not see
	missing  []engine.Key // the keys that it needed and that had no copy
	messages []Args       // a PUBLISH for each message of a script
	unlisten func()
}

// Begin prepares the transaction's local engine to run one call, and returns that engine. It implements
// [runner.Draft].
//
// The engine holds stubs, which are placeholders for keys that were not downloaded. A script or a SORT may access
// any key, and must not mistake a stub for the real value. Begin therefore hides the stubs from such a call. If the
// call then looks for a key that is not available locally, End downloads the key and has the call run again.
func (t *Tx) Begin(ctx context.Context) (_ *engine.Engine, err error) {
	t.call = call{prepared: t.prepared}
	t.prepared = false
	if err := cmp.Or(t.err, ctx.Err()); err != nil {
		return nil, err
	}
	if !t.call.prepared {
		if err := t.refreshClock(ctx); err != nil {
			return nil, err
		}
		for _, k := range t.keys {
			t.guardCopies(k)
			if k.part != nil {
				t.call.hidden = append(t.call.hidden, k)
			}
		}
		if err := t.moveHidden(t.local.db, t.local.scratch); err != nil {
			return nil, err
		}
		if t.call.unlisten, err = t.local.eng.Listen(context.WithoutCancel(ctx), nil, t.call.listen); err != nil {
			return nil, err
		}
	}
	t.local.effects = t.local.effects[:0]
	return t.local.eng, nil
}

func (c *call) listen(events []engine.Event) {
	for _, e := range events {
		if e.Name == event.Message {
			c.messages = append(c.messages, stringArgs("PUBLISH", e.Key, e.Other))
		}
	}
}

func (t *Tx) moveHidden(from, to int) error {
	for i := 0; i < len(t.call.hidden) && t.err == nil; i++ {
		_, t.err = t.local.execIn(from, cmd("MOVE", t.call.hidden[i].B, formatInt(int64(to))))
	}
	return t.err
}

// hasCopy reports whether the local engine can be trusted for the named key: it holds the key's full value, or
// lacks the key because the key does not exist. If not, hasCopy records the key, so that End downloads it and has
// the call run again. hasCopy is the local engine's [engine.KeyFilter].
func (t *Tx) hasCopy(db int, name []byte) bool {
	if t.local.direct || t.call.prepared {
		return true
	}
	if k := t.keys[string(name)]; k != nil && db == t.local.db && k.copied() {
		return true
	}
	t.call.missing = append(t.call.missing, engine.KeyOf(name).In(db))
	return false
}

// End finishes the call that Begin started on the local engine, and queues the call's writes for the commit. If the
// call needed keys that were not downloaded, End instead rolls it back, downloads them, and returns true to have
// the call run again. It implements [runner.Draft].
func (t *Tx) End(ctx context.Context, tx *engine.Tx, err error) (again bool, _ error) {
	missing := t.call.missing
	if len(missing) > 0 {
		tx.Rollback()
	} else {
		tx.Commit()
	}
	effects := t.local.effects
	t.local.effects = nil // later commands must not overwrite them
	if !t.call.prepared {
		t.call.unlisten()
		if t.moveHidden(t.local.scratch, t.local.db) == nil && len(t.call.hidden) > 0 {
			_, t.err = t.local.execIn(t.local.scratch, stringArgs("FLUSHDB")) // the stubs of keys that the call has overwritten
		}
	}
	if t.err != nil {
		return false, t.err
	}
	if len(missing) == 0 {
		t.err = t.record(ctx, effects)
		t.queue = append(t.queue, t.call.messages...)
		return false, cmp.Or(t.err, err)
	}
	keys, err := t.load(ctx, missing, false)
	if err == nil {
		err = t.download(ctx, keys)
	}
	return err == nil, err
}

// record processes the effects of a call that ran on the local engine. It updates the transaction's state of each
// changed key, and queues equivalent Redis commands for the commit.
func (t *Tx) record(ctx context.Context, effects []byte) error {
	if len(effects) == 0 {
		return nil
	}
	for r := effect.NewReader(effects); r.More(); {
		ef, ok := r.Next()
		if !ok {
			return r.Err()
		}
		if err := t.track(ctx, ef); err != nil {
			return err
		}
		if err := t.checkDepth(ctx, ef); err != nil {
			return err
		}
	}
	commands, err := commandsOf(effects)
	t.queue = append(t.queue, commands...)
	return err
}

// checkDepth returns an error if ef nests a JSON document too deeply for the server. At the commit, Redis would skip
// that write, possibly without an error, and apply the others.
func (t *Tx) checkDepth(ctx context.Context, ef *effect.Effect) error {
	if !propagate.TooDeep(ef) {
		return nil
	}

	// Reside has a higher limit. JSON.ARRINDEX tells them apart, because it parses its value before it reads the key.
	nested := strings.Repeat("[", jsondoc.MaxDepth) + strings.Repeat("]", jsondoc.MaxDepth)
	_, err := t.readOne(ctx, cmd("JSON.ARRINDEX", ef.Key, []byte("$"), []byte(nested)))
	err = command.JSONReplyError(err)
	if errors.Is(err, command.ErrJSONPath) || errors.Is(err, engine.ErrWrongType) {
		return nil
	}
	return err
}

func (t *Tx) track(ctx context.Context, ef *effect.Effect) error {
	names := []engine.Key{{DB: ef.DB, B: ef.Key}}
	if ef.Op == effect.Rename {
		names = append(names, engine.Key{DB: int(ef.Ints[0]), B: ef.Blobs[0]})
	}
	keys, err := t.load(ctx, names, true) // a script may overwrite keys that the connection does not know of
	if err != nil {
		return err
	}
	k := keys[0]
	switch ef.Op {
	case effect.Deadline:
	case effect.Rename:
		keys[1].value = k.value
		keys[1].written = true
		k.replaced()
	case effect.Delete, effect.StringPut, effect.Replace:
		k.replaced()
	default:
		k.loaded = true
		k.written = true
	}
	return nil
}

// commandsOf translates encoded effects into Redis commands that make the same changes. It uses only commands of
// Redis 7.0, unless hash field TTLs require those of Redis 7.4.
func commandsOf(effects []byte) (commands []Args, err error) {
	text, err := (&propagate.Writer{Version: propagate.Redis70}).Append(nil, effects)
	if errors.Is(err, propagate.ErrVersion) {
		text, err = (&propagate.Writer{Version: propagate.Redis74}).Append(nil, effects)
	}
	for len(text) > 0 && err == nil {
		var v reply.Value
		v, text = parse(text)
		if w := reply.Bulks.Get(v); index(stringArgs("MULTI", "EXEC", "SELECT"), string(w[0])) < 0 {
			commands = append(commands, w)
		}
	}
	return commands, err
}

// Rebuild returns commands that create a key from a DUMP payload, for a server that cannot read the payload.
// The deadline is in Unix milliseconds, or zero for none.
func Rebuild(k engine.Key, payload []byte, deadline int64) ([]Args, error) {
	l := newLocal(k.DB, nil)
	defer l.eng.Close()
	l.clock.now = time.UnixMilli(1) // nothing has expired by then
	if err := l.restore(k, payload, deadline); err != nil {
		return nil, err
	}
	return commandsOf(l.effects)
}
