package engine

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestAcksWakeWaitersByPosition waits for different positions and numbers of followers, in no particular order.
func TestAcksWakeWaitersByPosition(t *testing.T) {
	var acks Acks
	acks.Join("fast", 0)
	acks.Join("slow", 0)
	type wait struct{ needed, position int64 }
	waits := map[wait]<-chan struct{}{}
	for _, w := range []wait{{1, 30}, {2, 20}, {1, 10}, {2, 5}, {3, 1}, {1, 20}} {
		waits[w], _ = acks.Await(w.needed, w.position)
	}
	var stop func()
	waits[wait{1, 1}], stop = acks.Await(1, 1)
	stop()

	acks.Update("fast", 20)
	acks.Update("slow", 5)
	var woken []wait
	for w, ready := range waits {
		select {
		case <-ready:
			woken = append(woken, w)
		default:
		}
	}
	require.ElementsMatch(t, []wait{{1, 10}, {1, 20}, {2, 5}}, woken)
}
