package types

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/cache"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/store"
)

// ErrInvalidation is returned by a write to a [Cache] that took effect, but has not yet been published on
// [CacheOptions].InvalidationTopic. The error also wraps the cause.
var ErrInvalidation = errors.New("reside: the cache was changed, but other caches have not been notified")

// cachePeers exchanges invalidations with the other caches of a topic. A message is the sender's ID, followed either by
// keyTag and an encoded key, or by nothing to invalidate all keys. Any other message also invalidates all keys.
type cachePeers[K comparable] struct {
	local localCache[K]
	eng   *engine.Engine
	topic Topic[[]byte]
	keys  cache.KeyCodec[K]
	id    [16]byte

	mu      sync.Mutex
	unsent  [][]byte      // messages to retry
	retried chan struct{} // closed when they have been published; nil if there are none
}

// localCache is the part of a cache.Cache that does not depend on the type of its values.
type localCache[K comparable] interface {
	Delete(K) bool
	Clear()
	Context() context.Context
}

const (
	keyTag            = 'k'
	maxUnsent         = 1024 // more messages are replaced by one that invalidates all keys
	invalidationRetry = time.Second
	invalidationWait  = time.Second // the longest time for which a write waits for the store
)

// joinPeers subscribes to the topic, and applies its messages to local until that cache is closed.
func joinPeers[K comparable](s *store.Store, topic string, local localCache[K]) (*cachePeers[K], error) {
	keys, err := cache.NewKeyCodec[K]()
	if err != nil {
		return nil, fmt.Errorf("%w: CacheOptions: InvalidationTopic: %w", store.ErrOptions, err)
	}
	p := &cachePeers[K]{local: local, eng: bridge.Engine(s), topic: NewTopic[[]byte](s, topic), keys: keys}
	_, _ = rand.Read(p.id[:]) // never fails
	messages := subscribe(local.Context(), &p.topic.h, pubsub.Channel)
	if messages.err != nil {
		return nil, fmt.Errorf("reside: cannot subscribe to the cache's invalidation topic: %w", messages.err)
	}
	go p.eng.Contained("cache invalidation", func() {
		for m, err := range messages.each {
			p.receive(m.payload, err)
		}
	})()
	return p, nil
}

// receive applies a message. An error, such as a gap, invalidates all keys.
func (p *cachePeers[K]) receive(message []byte, err error) {
	if err == nil && bytes.HasPrefix(message, p.id[:]) {
		return
	}
	if err == nil && len(message) > len(p.id) && message[len(p.id)] == keyTag {
		if key, ok := p.keys.Decode(message[len(p.id)+1:]); ok {
			p.local.Delete(key)
			return
		}
	}
	if p.local.Context().Err() == nil { // otherwise Close removes the entries
		p.local.Clear()
	}
}

// invalidate removes key from the other caches.
func (p *cachePeers[K]) invalidate(ctx context.Context, key K) error {
	message, ok := p.keys.Append(append(append(make([]byte, 0, 64), p.id[:]...), keyTag), key)
	if !ok {
		return p.clear(ctx)
	}
	return p.publish(ctx, message)
}

// clear removes all keys from the other caches.
func (p *cachePeers[K]) clear(ctx context.Context) error { return p.publish(ctx, p.id[:]) }

// publish sends a message, even if ctx is already done, or else leaves it to be retried in the background. While
// earlier messages are being retried it does not try, so that an outage of the store does not slow down every write.
func (p *cachePeers[K]) publish(ctx context.Context, message []byte) error {
	err := errRetrying
	if p.pending() == nil {
		if ctx.Err() != nil {
			ctx = context.WithoutCancel(ctx)
		}
		ctx, cancel := context.WithTimeout(p.eng.WithoutTx(ctx), invalidationWait)
		defer cancel()
		if _, err = p.topic.Publish(ctx, message); err == nil {
			return nil
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.unsent = append(p.unsent, message); len(p.unsent) > maxUnsent {
		p.unsent = [][]byte{p.id[:]}
	}
	if p.retried == nil {
		p.retried = make(chan struct{})
		go p.eng.Contained("cache invalidation", p.retry)()
	}
	return fmt.Errorf("%w: %w", ErrInvalidation, err)
}

var errRetrying = errors.New("earlier messages are still being retried")

// pending returns a channel that is closed when the unsent messages have been published, or nil if there are none.
func (p *cachePeers[K]) pending() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.retried
}

// flush waits briefly for the unsent messages, and returns ErrInvalidation if some remain.
func (p *cachePeers[K]) flush() error {
	retried := p.pending()
	if retried == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(p.local.Context(), invalidationRetry+invalidationWait)
	defer cancel()
	select {
	case <-retried:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: the cache was closed before its messages could be published", ErrInvalidation)
	}
}

// retry publishes the unsent messages until there are none left or the cache is closed.
func (p *cachePeers[K]) retry() {
	ctx := p.local.Context()
	for batch := p.takeUnsent(); len(batch) > 0; batch = p.takeUnsent() {
		for len(batch) > 0 {
			if _, err := p.topic.Publish(ctx, batch[0]); err == nil {
				batch = batch[1:]
				continue
			}
			pause, cancel := context.WithTimeout(ctx, invalidationRetry) // an outage lasts in real time
			<-pause.Done()
			if cancel(); ctx.Err() != nil {
				return
			}
		}
	}
}

func (p *cachePeers[K]) takeUnsent() (batch [][]byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if batch, p.unsent = p.unsent, nil; len(batch) == 0 {
		close(p.retried)
		p.retried = nil
	}
	return batch
}
