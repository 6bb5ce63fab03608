package redistest

import (
	"context"
	"errors"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
)

const noPortInBubble = `cannot open a TCP port inside a testing/synctest bubble, because waiting on a socket stops the bubble's clock: ` +
	`connect in memory instead, as with redis.Options{Addr: ":0", Dialer: fake.Dial}`

// This cannot be done lazily: New may be called inside a synctest bubble, which no goroutine can leave.
var _ = primeResolver()

// primeResolver makes package net create the channels that it allocates on its first lookup. If they were created
// inside a testing/synctest bubble, they would belong to it, and the next lookup outside the bubble would crash the
// program. No DNS server is contacted.
func primeResolver() error {
	files := net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return nil, errors.ErrUnsupported }}
	_, ofGo := files.LookupHost(context.Background(), "localhost")
	_, ofSystem := net.LookupPort("tcp", "http")
	return errors.Join(ofGo, ofSystem)
}

// dials counts the calls of noteClient.
var dials atomic.Int64

// usedOutsideBubble is set once a fake has been dialed or has opened a port outside any bubble.
var usedOutsideBubble atomic.Bool

// noteClient records that a client is connecting to a fake, or can do so from now on.
func noteClient() {
	dials.Add(1)
	if !clocks.InSynctest() {
		usedOutsideBubble.Store(true)
	}
}

// clientLinger is how long the goroutines of a closed client may still sleep. The longest known sleep, in rueidis, is
// five seconds.
const clientLinger = 10 * time.Second

// settleBubble keeps Redis clients from crashing the testing/synctest bubble in which t runs, if any, or a later test.
//
// A bubble panics if a goroutine is still asleep when the test ends, and clients leave such goroutines after a
// redirection or a failed dial. The cleanup therefore lets virtual time pass. In addition, go-redis keeps the timers of
// callers that wait for a connection in a global sync.Pool, but a timer works only on the side of the bubble's
// boundary where it was created.
func settleBubble(t testing.TB) {
	if !clocks.InSynctest() {
		return
	}
	if usedOutsideBubble.Load() {
		emptyPools()
	}
	before := dials.Load()
	t.Cleanup(func() {
		if dials.Load() != before {
			time.Sleep(clientLinger)
			emptyPools()
		}
	})
}

// releaseSubscribers makes the clients in a testing/synctest bubble end their subscriptions to the sentinel, which is
// about to be closed.
//
// go-redis's NewFailoverClusterClient leaves its subscription open after Close, and would reconnect until the bubble
// panics. It ends the subscription only when a query to the sentinel fails, and it sends a query after each message.
func (s *Sentinel) releaseSubscribers() {
	if !clocks.InSynctest() || s.server.closed.Load() {
		return
	}
	// Virtual time passes only when all goroutines are blocked. The first sleep therefore waits for subscriptions that
	// are on their way, and the second for the delivery of the message.
	time.Sleep(time.Nanosecond)
	s.server.Fault(Fault{Error: "ERR the sentinel is shutting down"})
	s.monitor.Notify()
	time.Sleep(time.Nanosecond)
}

// emptyPools empties every sync.Pool. The first collection only moves a pool's items to its victim cache.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}
