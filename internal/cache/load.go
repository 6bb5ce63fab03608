package cache

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"time"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/engine"
)

// load is a running call of Options.Load, shared by all callers that miss the same key (singleflight).
type load[K comparable, V any] struct {
	done  chan struct{}
	entry *Entry[K, V]
	err   error
}

// awaitLoad starts loading key, or joins a load that is already running, and waits until the result is available or
// ctx is done. If the loader panicked, awaitLoad panics too.
func (c *Cache[K, V]) awaitLoad(ctx context.Context, hash uint64, key K) (*Entry[K, V], error) {
	if isNaN(key) {
		return nil, errNaN
	}
	l, e := c.startLoad(ctx, hash, key)
	if l == nil {
		return e, nil
	}
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-l.done:
	}
	if thrown := (*ctxcall.PanicError)(nil); errors.As(l.err, &thrown) {
		panic(thrown)
	}
	return l.entry, l.err
}

// startLoad returns the running load of key, starting one if necessary. If a fresh entry was stored in the
// meantime, it returns that entry instead.
func (c *Cache[K, V]) startLoad(ctx context.Context, hash uint64, key K) (*load[K, V], *Entry[K, V]) {
	p := c.shardFor(hash)
	p.Lock()
	defer p.Unlock()
	if l := p.loads[key]; l != nil {
		return l, nil
	}
	if e, _ := p.table.Load().find(hash, &key); e != nil && c.freshness(e) == Fresh {
		return nil, e
	}
	if p.loads == nil {
		p.loads = map[K]*load[K, V]{}
	}
	l := &load[K, V]{done: make(chan struct{})}
	p.loads[key] = l
	go func() {
		defer close(l.done)
		began := c.eng.Clock().Now()
		l.entry, l.err = c.callLoader(ctx, hash, key)
		c.loadTime.Add(int64(max(c.eng.Clock().Now().Sub(began), 0)))
		c.finishLoad(p, key, l)
	}()
	return l, nil
}

// detachLoad prevents a running load of key from storing its result, which may be older than the caller's write.
// The caller must hold the shard lock.
func (p *shard[K, V]) detachLoad(key K) {
	if len(p.loads) > 0 {
		delete(p.loads, key)
	}
}

// callLoader calls Options.Load and returns the entry to store, or nil. Canceling ctx does not cancel the call,
// because other callers may be waiting for it. A call that exceeds LoadTimeout is abandoned.
func (c *Cache[K, V]) callLoader(ctx context.Context, hash uint64, key K) (*Entry[K, V], error) {
	timeout := cmp.Or(c.o.LoadTimeout, time.Minute)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	var e *Entry[K, V]
	call := ctxcall.Go(func() error {
		v, ok, err := c.o.Load(ctx, key)
		if ok && err == nil {
			e = c.newEntry(hash, key, v, 0)
		} else if err == nil && c.o.NegativeTTL > 0 {
			e = &Entry[K, V]{Key: key, Absent: true, hash: hash, freshUntil: c.expiryFor(c.o.NegativeTTL), weight: 1}
		}
		return err
	})
	select {
	case <-call.Done():
		return e, call.Outcome()
	case <-ctx.Done():
		return nil, fmt.Errorf("reside: cache loader did not return within %v: %w", timeout, ctx.Err())
	case <-c.life.Done():
		return nil, engine.ErrClosed
	}
}

// finishLoad stores the result of the load l in shard p and updates the load statistics. It stores nothing if the
// load failed, or if the key was written while the load ran.
func (c *Cache[K, V]) finishLoad(p *shard[K, V], key K, l *load[K, V]) {
	if c.loads.Add(1); l.err != nil {
		c.loadErrors.Add(1)
		c.send(Event[K, V]{Kind: LoadFailed, Key: key, Err: l.err})
	}
	p.Lock()
	owned := p.loads[key] == l
	if owned {
		delete(p.loads, key)
	}
	switch e := l.entry; {
	case !owned || l.err != nil:
	case e == nil || c.tooHeavy(e):
		c.drop(p, maphash.Comparable(c.seed, key), &key, Deleted) // the old value is known to be outdated
	default:
		added := c.put(p, e)
		defer c.afterPut(e, added)
	}
	p.Unlock()
}
