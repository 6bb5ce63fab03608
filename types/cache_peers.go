package types

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/cachehost"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/store"
)

// cachePeers implements cachehost.Peers with a topic. A message is the sender's ID, followed either by keyTag and an
// encoded key, or by nothing to invalidate all keys. Any other message also invalidates all keys.
type cachePeers struct {
	eng   *engine.Engine
	topic rawHandle
	id    [16]byte

	dropped sync.Once // see warnDropped

	mu      sync.Mutex
	unsent  [][]byte      // messages to retry
	retried chan struct{} // closed when they have been published; nil if there are none
}

const (
	peersTask         = "cache invalidation"
	keyTag            = 'k'
	maxUnsent         = 1024 // more messages are replaced by one that invalidates all keys
	invalidationRetry = time.Second
	invalidationWait  = time.Second // the longest time for which a write waits for the store

	subscribeWait       = 500 * time.Millisecond // see CacheOptions.SubscribeInBackground
	firstSubscribeRetry = 100 * time.Millisecond
	maxSubscribeRetry   = 5 * time.Second
)

// joinPeers implements cachehost.Host.Join. It applies the topic's messages until the cache is closed or collected.
func joinPeers(s *store.Store, ref func() cachehost.Cache, topic string, background bool) (cachehost.Peers, error) {
	local := ref()
	eng, _ := bridge.Target(s).Client()
	p := &cachePeers{eng: eng, topic: open(s, topic, describe[[]byte]()).raw}
	_, _ = rand.Read(p.id[:]) // never fails
	l := &peerListener{ctx: local.Context(), local: ref, topic: p.topic, id: p.id}
	var err error
	if background {
		err = l.startInBackground(eng, local)
	} else {
		err = l.start(eng)
	}
	if err != nil {
		return nil, err
	}
	return p, nil
}

// A peerListener receives the messages for a cachePeers. It is separate, because its goroutine must not keep the cache
// alive.
type peerListener struct {
	ctx   context.Context        // done when the cache is closed or collected
	local func() cachehost.Cache // nil once the cache has been collected
	topic rawHandle
	id    [16]byte
}

// start subscribes to the topic, and then listens in the background.
func (l *peerListener) start(eng *engine.Engine) error {
	messages := subscribe(l.ctx, &l.topic, pubsub.Channel)
	if messages.err != nil {
		return fmt.Errorf("reside: cannot subscribe to the cache's invalidation topic: %w; "+
			"set CacheOptions.SubscribeInBackground to start without the subscription", messages.err)
	}
	go eng.Contained(peersTask, func() { l.listen(messages) })()
	return nil
}

// startInBackground is like start, but waits for at most subscribeWait, and fails only if local is closed or the
// store's options are invalid. Because of the wait, the cache of a healthy store has no reason to clear itself, which
// would undo a Restore.
func (l *peerListener) startInBackground(eng *engine.Engine, local cachehost.Cache) error {
	waiting, stopWaiting := context.WithTimeout(l.ctx, subscribeWait)
	defer stopWaiting()

	// The channel is unbuffered, so a completed send proves that the program does not have the cache yet.
	subscribed := make(chan struct{})
	invalid := make(chan error, 1)
	go eng.Contained(peersTask, func() {
		messages, err := l.subscribeWithRetry()
		if err != nil {
			if errors.Is(err, store.ErrOptions) {
				invalid <- err
			}
			return
		}
		select {
		case subscribed <- struct{}{}:
		case <-waiting.Done():
			l.clearMissed()
		}
		l.listen(messages)
	})()

	select {
	case <-subscribed:
	case err := <-invalid:
		return fmt.Errorf("reside: cannot subscribe to the cache's invalidation topic: %w", err)
	case <-waiting.Done():
		l.log(asynclog.Routine, "started without a subscription to invalidations; values may be outdated")
	}
	return local.Err()
}

// subscribeWithRetry tries to subscribe until it succeeds, the cache is closed, or the store's options prove invalid.
func (l *peerListener) subscribeWithRetry() (*subscriber, error) {
	for delay := firstSubscribeRetry; ; delay = min(2*delay, maxSubscribeRetry) {
		messages := subscribe(l.ctx, &l.topic, pubsub.Channel)
		if messages.err == nil || errors.Is(messages.err, store.ErrOptions) {
			return messages, messages.err
		}
		l.log(slog.LevelWarn, "cannot subscribe to invalidations; retrying", "error", loggable(messages.err))

		// Without jitter, processes that started together would also clear their caches together.
		jitter := delay / 2 * time.Duration(l.id[0]) / 256 // the ID is random, even in a store with a seed
		if !pauseRetry(l.ctx, delay-jitter) {
			return nil, l.ctx.Err()
		}
	}
}

// clearMissed clears a cache that has been in use without a subscription. It must be called after subscribing, so that
// each invalidation either precedes the clearing or is received.
func (l *peerListener) clearMissed() {
	if local := l.local(); local != nil && local.Err() == nil {
		local.Clear()
		local.Log(asynclog.Routine, "subscribed and cleared, because invalidations may have been missed")
	}
}

// log logs a message, unless the cache is closed.
func (l *peerListener) log(level slog.Level, message string, args ...any) {
	if local := l.local(); local != nil && local.Err() == nil {
		local.Log(level, message, args...)
	}
}

// listen applies messages until the cache is closed. If the subscription ends earlier, it subscribes again.
func (l *peerListener) listen(messages *subscriber) {
	for {
		for m, err := range messages.each {
			local := l.local()
			if local == nil {
				return
			}
			if !local.Contain(peersTask, func() { l.receive(local, m.payload, err) }) { // UnmarshalBinary is user code
				local.Clear()
			}
		}
		if !pauseRetry(l.ctx, invalidationRetry) {
			return
		}
		var err error
		if messages, err = l.subscribeWithRetry(); err != nil {
			return
		}
		l.clearMissed()
	}
}

// receive applies a message to local. An error, such as a gap, invalidates all keys.
func (l *peerListener) receive(local cachehost.Cache, message []byte, err error) {
	var gap *store.GapError
	switch {
	case local.Err() != nil: // Close removes the entries
		return
	case errors.As(err, &gap):
		level := asynclog.WarnIf(gap.Lost > 0) // otherwise the store has only reconnected
		local.Log(level, "cleared, because invalidations may have been missed", "dropped", gap.Lost)
	case err != nil:
		local.Log(slog.LevelWarn, "cleared, because invalidations cannot be received", "error", err)
	case bytes.HasPrefix(message, l.id[:]):
		return
	case len(message) > len(l.id) && message[len(l.id)] == keyTag:
		if local.DeleteKey(message[len(l.id)+1:]) {
			return
		}
		local.Log(slog.LevelWarn, "cleared, because an invalidation has a key of another type")
	}
	local.Clear()
}

// pauseRetry waits before a retry, in real time as an outage does. It reports whether the cache, whose context is life,
// is still open.
func pauseRetry(life context.Context, delay time.Duration) bool {
	ctx, cancel := context.WithTimeout(life, delay)
	defer cancel()
	<-ctx.Done()
	return life.Err() == nil
}

// loggable prepares an error of the store for the log, which withholds the text of errors that it does not know.
func loggable(err error) error {
	for _, known := range []error{store.ErrNoMemory, store.ErrReplica, store.ErrNoReplicas, store.ErrDisk} {
		if errors.Is(err, known) {
			return asynclog.Errorf("%v", known)
		}
	}
	if reply := (arg.Error{}); errors.As(err, &reply) {
		return asynclog.Errorf("%s", reply.Code) // its text may name the topic or the user
	}
	return err
}

// warnUnpublished logs that a message could not be published.
func warnUnpublished(local cachehost.Cache, level slog.Level, err error) {
	if local.Err() == nil {
		local.Log(level, "cannot publish an invalidation; retrying", "error", loggable(err))
	}
}

// warnDropped logs, once, that the unsent messages will never be published.
func (p *cachePeers) warnDropped(local cachehost.Cache) {
	p.dropped.Do(func() {
		local.Log(slog.LevelWarn, "closed with unpublished invalidations; other caches may be outdated")
	})
}

// Invalidate implements cachehost.Peers.
func (p *cachePeers) Invalidate(ctx context.Context, local cachehost.Cache, encodedKey []byte) error {
	return p.publish(ctx, local, slices.Concat(p.id[:], []byte{keyTag}, encodedKey))
}

// Clear implements cachehost.Peers.
func (p *cachePeers) Clear(ctx context.Context, local cachehost.Cache) error {
	return p.publish(ctx, local, p.id[:])
}

// publish sends a message, even if ctx is done, or else leaves it to be retried in the background. While
// earlier messages are being retried it does not try, so that an outage of the store does not slow down every write.
func (p *cachePeers) publish(ctx context.Context, local cachehost.Cache, message []byte) error {
	err := errRetrying
	if p.pending() == nil {
		ctx, cancel := context.WithTimeout(p.eng.WithoutTx(context.WithoutCancel(ctx)), invalidationWait)
		defer cancel()
		if _, err = publish(ctx, &p.topic, operand{data: message}); err == nil {
			return nil
		}
		warnUnpublished(local, asynclog.Routine, err) // the caller receives it too
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unsent = append(p.unsent, message)
	if len(p.unsent) > maxUnsent {
		p.unsent = [][]byte{p.id[:]}
		local.Log(slog.LevelWarn, "too many invalidations are unpublished; the other caches will be cleared")
	}
	if p.retried == nil {
		p.retried = make(chan struct{})
		go local.Contain(peersTask, func() { p.retry(local) })
	}
	return fmt.Errorf("%w: %w", ErrInvalidation, ctxcall.Mask(ctx, err))
}

var errRetrying = errors.New("earlier messages are still being retried")

// pending returns a channel that is closed when the unsent messages have been published, or nil if there are none.
func (p *cachePeers) pending() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.retried
}

// Flush waits briefly for the unsent messages, and returns ErrInvalidation if some remain.
func (p *cachePeers) Flush(local cachehost.Cache) error {
	retried := p.pending()
	if retried == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(local.Context(), invalidationRetry+invalidationWait)
	defer cancel()
	select {
	case <-retried:
		return nil
	case <-ctx.Done():
		p.warnDropped(local) // the store's log may be closed before retry notices
		return fmt.Errorf("%w: the cache was closed before its messages could be published", ErrInvalidation)
	}
}

// retry publishes the unsent messages until there are none left or the cache is closed.
func (p *cachePeers) retry(local cachehost.Cache) {
	ctx := local.Context()
	for batch := p.takeUnsent(); len(batch) > 0; batch = p.takeUnsent() {
		for len(batch) > 0 {
			_, err := publish(ctx, &p.topic, operand{data: batch[0]})
			if err == nil {
				batch = batch[1:]
				continue
			}
			warnUnpublished(local, slog.LevelWarn, err)
			if !pauseRetry(ctx, invalidationRetry) {
				p.warnDropped(local)
				return
			}
		}
	}
}

func (p *cachePeers) takeUnsent() (batch [][]byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	batch = p.unsent
	p.unsent = nil
	if len(batch) == 0 {
		close(p.retried)
		p.retried = nil
	}
	return batch
}
