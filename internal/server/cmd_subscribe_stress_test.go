package server

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// subscriberGroup is a set of subscribers of one channel that read every message.
type subscriberGroup struct {
	received []atomic.Int64 // number of messages, by subscriber
	all      sync.WaitGroup
}

// listen starts a goroutine in which subscriber i reads last messages from c and checks their order.
func (a *subscriberGroup) listen(c *peer, i, last int) {
	a.all.Go(func() {
		for n := range last {
			v, err := oracle.ReadValue(c.r)
			if !assert.NoError(c.t, err, "subscriber %d, after %d messages", i, n) {
				return
			}
			word, _, _ := strings.Cut(v.Elems[2].Text, " ")
			if !assert.Equal(c.t, fmt.Sprint(n), word) {
				return
			}
			a.received[i].Add(1)
		}
	})
}

// maxLag returns how many of the sent messages the slowest subscriber has not read.
func (a *subscriberGroup) maxLag(sent int) int {
	most := 0
	for i := range a.received {
		most = max(most, sent-int(a.received[i].Load()))
	}
	return most
}

// TestStalledSubscribersAreIsolated runs 100 subscribers, of which 10 never read and 10 disconnect. It checks that
// the others receive every message and that the output buffers are bounded.
func TestStalledSubscribersAreIsolated(t *testing.T) {
	testenv.Slow(t)
	const stalled, leaving, messages, limit = 10, 10, 2000, 1 << 20
	const (
		pipeline    = 50   // messages that the publisher sends before it waits
		allowedLag  = 100  // unread messages per reader with which the publisher continues
		textSize    = 6000 // bytes
		messageSize = textSize + 64

		// The server writes all queued messages to a subscriber at once, and then checks the limit. If its sender
		// falls behind, that is every message that the publisher has in flight.
		maxBatch = (allowedLag + pipeline) * messageSize
	)
	readers := testenv.Short(80, 10)
	s, addr := start(t, Options{})
	patiently := func() *peer { // delivering to 100 subscribers is slow
		c := dial(t, addr)
		require.NoError(t, c.SetDeadline(time.Now().Add(2*testTimeout)))
		return c
	}
	w := patiently()
	w.do(fmt.Sprintf("CONFIG SET client-output-buffer-limit \"pubsub %d 0 0\"", limit), "+OK\r\n")
	a := subscriberGroup{received: make([]atomic.Int64, readers)}
	for i := range readers {
		c := patiently()
		c.ask("SUBSCRIBE a")
		a.listen(c, i, messages)
	}
	left := make([]*peer, leaving)
	for i := range stalled + leaving {
		c := patiently()
		require.NoError(t, c.SetReadBuffer(4<<10))
		c.ask("SUBSCRIBE a")
		if i < leaving {
			left[i] = c
		}
	}
	most := int64(0) // largest output buffer, in bytes
	text := strings.Repeat("x", textSize)
	for n := range messages {
		w.send(fmt.Sprintf("PUBLISH a \"%d %s\"\r\n", n, text))
		if sent := n + 1; sent%pipeline == 0 {
			for range pipeline {
				w.read()
			}
			until(t, func() bool { return a.maxLag(sent) <= allowedLag })
		}
		if n%(messages/2/leaving) == 0 && n < messages/2 {
			require.NoError(t, left[n/(messages/2/leaving)].Close())
		}
		for _, c := range s.clients() {
			most = max(most, c.sock.Buffered())
		}
	}
	a.all.Wait()
	require.Less(t, most, int64(limit+maxBatch), "a client's output buffer must not exceed the limit by more than one batch")
	until(t, func() bool { return s.connected() == 1+readers })
	require.Equal(t, fmt.Sprintf(`["a" :%d]`, readers), w.ask("PUBSUB NUMSUB a"))
}

// TestSoftLimitDisconnectsSubscriber checks that, as in Redis, a subscriber is disconnected when its output buffer
// exceeds the soft limit for too long.
func TestSoftLimitDisconnectsSubscriber(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		c, w := dial(t, addr), dial(t, addr)
		w.do(`CONFIG SET client-output-buffer-limit "pubsub 0 64kb 1"`, "+OK\r\n")
		require.NoError(t, c.SetReadBuffer(4<<10))
		c.ask("SUBSCRIBE a")
		for range 200 {
			w.send("PUBLISH a " + big + "\r\n")
			w.read()
		}
		until(t, func() bool { // Redis checks the limit only when it sends
			return w.ask("PUBLISH a x") == ":0"
		})
	})
}
