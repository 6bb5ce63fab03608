package remote

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A Difference describes a call for which a store and its shadow returned different results. It contains no values.
type Difference struct {
	Command string   // the Redis command, such as "hget"
	Keys    []string // the keys of the call
	// Err and ShadowErr are the errors of the store and of the shadow. Both are nil if only the results differ.
	Err, ShadowErr error
}

// String returns the command, the keys and any errors.
func (d Difference) String() string {
	if d.Err == nil && d.ShadowErr == nil {
		return fmt.Sprintf("%s %q: the results differ", d.Command, d.Keys)
	}
	return fmt.Sprintf("%s %q: the error is %v, and the shadow's %v", d.Command, d.Keys, d.Err, d.ShadowErr)
}

// Shadow returns a store that sends every call to s and then to shadow, and returns the result from s. Both stores
// must start with the same data and use the same database. report is called for the first difference, after which
// shadow receives no more calls. Each store may be remote or in-process. Closing the returned store closes neither.
//
// Use it to rehearse a migration: a call that fails with store.ErrRemote on a remote store fails here too. Calls on
// the same key are serialized. Results that depend on randomness, time or encoding are not compared, but a key that
// expires between the two calls counts as a difference.
func Shadow(s, shadow *store.Store, report func(Difference)) *store.Store {
	o := Options{Database: bridge.Target(s).DB, Logger: bridge.Engine(s).Log().Logger()}
	p := &mirror{report: report, empty: newServers(o, nil)}
	p.servers, p.release[0] = connectTo(s)
	p.shadow, p.release[1] = connectTo(shadow)
	target := command.Target{Engine: p.empty.local, Handles: &p.empty.handles, DB: bridge.Target(s).DB, Remote: p}
	return store.New(bridge.WithRemote(store.Options{}, target))
}

// mirror is the command.Remote of a store returned by Shadow.
type mirror struct {
	*servers
	shadow   *servers
	empty    *servers // provides an empty local engine
	release  [2]func()
	report   func(Difference)
	diverged atomic.Bool
	keyLocks [64]sync.Mutex // indexed by key hash
}

func (p *mirror) Near(engine.Key) bool { return false }

// Turns implements [command.TurnSource]. There are none, because their keys would make the two stores differ.
func (p *mirror) Turns() command.Turns { return nil }

func (p *mirror) Close() {
	p.empty.Close()
	p.release[0]()
	p.release[1]()
}

// lock locks the mutexes for keys, or all mutexes if keys is empty.
func (p *mirror) lock(keys []engine.Key) (unlock func()) {
	var held []*sync.Mutex
	for i := range p.keyLocks {
		if len(keys) == 0 || slices.ContainsFunc(keys, func(k engine.Key) bool { return k.Hash%uint64(len(p.keyLocks)) == uint64(i) }) {
			p.keyLocks[i].Lock()
			held = append(held, &p.keyLocks[i])
		}
	}
	return func() {
		for _, m := range held {
			m.Unlock()
		}
	}
}

func (p *mirror) Do(ctx context.Context, q *command.Request) (v reply.Value, err error) {
	if err := p.empty.stopReason(ctx); err != nil {
		return v, err
	}
	switch {
	case p.diverged.Load(), !writes(q) && slices.Contains(incomparable, q.Info.Name):
		return p.servers.Do(ctx, q)
	case q.Blocking:
		return p.poll(ctx, *q)
	}
	unlock := p.lock(q.Keys)
	var d *Difference
	v, err = p.servers.Do(ctx, q)
	if err == nil || v.Kind == reply.Error || errors.Is(err, ErrUnknown) {
		d = p.repeat(ctx, q, v, err)
	}
	unlock()
	p.reportOnce(d)
	return v, err
}

// poll emulates a blocking command by polling. A command that blocked on the server would run outside the key
// locks, so the two stores could apply calls in different orders.
func (p *mirror) poll(ctx context.Context, q command.Request) (reply.Value, error) {
	// Two commands run in MULTI, where nothing blocks.
	q.Blocking = false
	q.Commands = [][][]byte{q.Commands[0], {[]byte("EXISTS"), q.Keys[0].B}}
	for began := time.Now(); ctx.Err() == nil && (!q.ReturnsOnTimeout || time.Since(began) < p.opts.Timeout/2); {
		if v, err := p.Do(context.WithoutCancel(ctx), &q); err != nil || v.At(0).NotNull() {
			return v.At(0), err
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
		}
	}
	return reply.Value{}, ctx.Err()
}

func (p *mirror) Transact(ctx context.Context, tx command.RemoteTx) error {
	return p.transact(ctx, p.txConfig, tx, nil, p.repeatCommit(ctx))
}

func (p *mirror) Watch(ctx context.Context, db int, keys []engine.Key) (command.RemoteWatch, error) {
	return p.watch(ctx, db, keys, p.repeatCommit(ctx))
}

// repeatCommit returns a hook that repeats the writes of each committed transaction on the shadow store, the second
// store given to Shadow.
func (p *mirror) repeatCommit(ctx context.Context) commitHook {
	return func(q *command.Request, commit func() error) (err error) {
		unlock := p.lock(q.Keys)
		var d *Difference
		err = commit()
		if err == nil && len(q.Commands) > 0 && !p.diverged.Load() {
			d = p.repeat(ctx, q, reply.Value{}, nil)
		}
		unlock()
		p.reportOnce(d)
		return err
	}
}

func (p *mirror) reportOnce(d *Difference) {
	if d != nil && !p.diverged.Swap(true) {
		p.report(*d)
	}
}

// repeat sends q to the shadow store (the second store given to Shadow) and compares the result with v and err, the
// result from the main store. It returns nil if they match.
func (p *mirror) repeat(ctx context.Context, q *command.Request, v reply.Value, err error) *Difference {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), p.shadow.opts.Timeout)
	defer cancel()
	again, want := deterministic(*q, v)
	got, failed := p.shadow.Do(ctx, &again)
	switch {
	case err != nil && failed != nil && bytes.Equal(codeOf(v), codeOf(got)):
		return nil
	case err != nil && q.Info.Group == "json" && errors.Is(command.JSONReplyError(err), command.JSONReplyError(failed)):
		return nil
	case err == nil && failed == nil:
		if q.Script != nil && q.Script.Timed {
			want.Elems = want.Elems[:max(len(want.Elems)-1, 0)]
			got.Elems = got.Elems[:max(len(got.Elems)-1, 0)]
		}
		if slices.Contains(incomparable, q.Info.Name) || canonical(q.Info, want) == canonical(q.Info, got) {
			return nil
		}
	}
	d := &Difference{Command: q.Info.Name, Err: err, ShadowErr: failed}
	for _, k := range q.Keys {
		d.Keys = append(d.Keys, string(k.B))
	}
	return d
}
