package engine

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
)

// eventLog collects events as "key:name" strings.
type eventLog struct{ words []string }

func (l *eventLog) record(list []Event) {
	for _, e := range list {
		l.words = append(l.words, fmt.Sprintf("%s:%s", e.Key, e.Name))
	}
}

// since returns the events received since the last call.
func (l *eventLog) since() string {
	s := strings.Join(l.words, " ")
	l.words = nil
	return s
}

func listenTo(t testing.TB, e *Engine) *eventLog {
	l := new(eventLog)
	stop, err := e.Listen(context.Background(), nil, l.record)
	require.NoError(t, err)
	t.Cleanup(stop)
	return l
}

// TestListenWaitsForRunningTransactions checks that Listen returns only after earlier transactions, which emit no
// events, have ended.
func TestListenWaitsForRunningTransactions(t *testing.T) {
	e := newEngine(t, Options{Stripes: 4})
	for i := range 50 {
		k := key("k%d", i)
		tx := e.BeginKey(k)
		listening := make(chan func(), 1)
		go func() {
			stop, _ := e.Listen(context.Background(), nil, func([]Event) {})
			listening <- stop
		}()
		for e.listeners.Load() == nil {
			runtime.Gosched()
		}
		for range 100 {
			runtime.Gosched()
		}
		require.NoError(t, tx.PutString(k, nil, 0))
		require.Empty(t, listening, "Listen must wait for the running transaction")
		tx.Commit()
		(<-listening)()
		require.Nil(t, e.listeners.Load())
	}
}

// TestReplicaEmitsDefaultEvents checks that a replica, which does not know the originating command, emits the
// default event of each effect.
func TestReplicaEmitsDefaultEvents(t *testing.T) {
	clock := newFakeClock()
	log := new(recorder)
	e := sample(t, log)
	change(t, e, func(tx *Tx) error {
		_, err1 := tx.Rename(key("list"), key("l"))
		_, err2 := tx.SetDeadline(key("set"), clock.ms()+1000)
		_, err3 := tx.SetDeadline(key("string"), 0)
		_, err4 := tx.As(event.HIncrBy).HashUpdate(key("hash"), bytesOf("n", "1")...)
		_, err5 := tx.Delete(key("zset"))
		coll, err6 := tx.Assemble(Set, bytesOf("a"), 0)
		return errors.Join(err1, err2, err3, err4, err5, err6, tx.As(event.CopyTo).Replace(key("c"), Set, coll, 0))
	})
	replica := newEngine(t, Options{Databases: 2, Stripes: 2, Clock: clock, Replica: true})
	l := listenTo(t, replica)
	var told []string
	for _, r := range log.records {
		require.NoError(t, replica.Apply(r))
		told = append(told, l.since())
	}
	require.Equal(t, []string{
		"list:new list:rpush set:new set:sadd zset:new zset:zadd hash:new hash:hset hash:hexpire string:new string:set string:expire",
		"l:new list:rename_from l:rename_to set:expire string:persist hash:hset zset:del c:new c:restore",
	}, told)
	clock.advance(time.Hour)
	require.False(t, exists(t, replica, key("set")), "a replica must hide an expired key")
	require.Empty(t, l.since(), "a replica must not emit expiration events")
	require.NoError(t, replica.Apply(Record{Clock: clock.ms(), Effects: effect.Append(nil, false, effect.Delete, 0, []byte("set"), nil, nil)}))
	require.Equal(t, "set:del", l.since())
}

// TestEveryEffectHasAnEvent checks that every effect has a default event, apart from the listed exceptions.
func TestEveryEffectHasAnEvent(t *testing.T) {
	for op := range effect.Op(math.MaxUint8) {
		switch op {
		case effect.FlushDB, effect.SwapDB, effect.Rename, effect.Library, effect.SetReplInfo:
			continue
		case effect.StreamGroup, effect.StreamConsumer, effect.StreamDeliver, effect.StreamAcknowledge, effect.StreamGive,
			effect.StreamRelease, effect.StreamWindow, effect.StreamRemember:
			continue // the command names the event, or Redis emits none
		}
		if operationOf(op) == nil {
			continue
		}
		for _, n := range []int64{0, 1} {
			name := defaultEvent(op, []int64{n})
			require.NotEqual(t, event.None, name, op)
		}
	}
}

// TestFailedWaiterAttemptCommitsExpiry checks that a key that expires during a waiter's attempt is deleted,
// notified and journaled, although the attempt finds nothing.
func TestFailedWaiterAttemptCommitsExpiry(t *testing.T) {
	clock := newFakeClock()
	e := newEngine(t, Options{Databases: 2, Clock: clock})
	log := new(recorder)
	e.Attach(e.Tap(log.sink))
	l := listenTo(t, e)
	change(t, e, func(tx *Tx) error {
		tx.SetActiveExpire(false)
		_, err := tx.ListPush(key("k").In(1), true, []byte("v"))
		_, err2 := tx.SetDeadline(key("k").In(1), clock.ms()+10)
		return errors.Join(err, err2)
	})
	clock.advance(time.Second)
	w := &Waiter{Keys: []Key{key("k")}, Kind: List, Try: func(tx *Tx) error {
		ent, err := tx.LookupAs(key("k"), List)
		if ent == nil && err == nil {
			err = ErrEmpty
		}
		return err
	}}
	e.BeginKey(key("k")).Park(w)
	l.since()
	change(t, e, func(tx *Tx) error { return tx.SwapDB(0, 1) })
	require.Equal(t, "k:expired", l.since())
	require.True(t, e.Cancel(w))
	require.Equal(t, e.Dump(), log.replay(t, Options{Databases: 2, Replica: true}).Dump())
	require.Zero(t, log.replay(t, Options{Databases: 2, Replica: true}).Len(0))
}

// TestFieldExpiryEmitsNoNewEvent checks that field expiry emits no "new" event, even after a mutator looked up a
// missing key.
func TestFieldExpiryEmitsNoNewEvent(t *testing.T) {
	clock := newFakeClock()
	e := newEngine(t, Options{Stripes: 1, Clock: clock})
	l := listenTo(t, e)
	change(t, e, func(tx *Tx) error {
		_, err := tx.HashPut(key("h"), bytesOf("f", "v", "g", "w")...)
		return errors.Join(err, tx.HashDeadline(key("h"), clock.ms()+10, bytesOf("f")...))
	})
	l.since()
	change(t, e, func(tx *Tx) error {
		_, err := tx.Delete(key("none"))
		return err
	})
	clock.advance(time.Second)
	require.Equal(t, "h:hexpired", l.since())
}

// TestNoEventsWithoutListeners checks that writes neither collect events nor allocate when there is no listener.
func TestNoEventsWithoutListeners(t *testing.T) {
	e := newEngine(t, Options{Stripes: 1})
	put(t, e, "a", "b")
	change(t, e, func(tx *Tx) error {
		require.Nil(t, tx.listeners)
		require.Nil(t, tx.events)
		return nil
	})
	k, v := key("a"), []byte("other")
	require.Zero(t, testing.AllocsPerRun(100, func() {
		tx := e.BeginKey(k)
		_ = tx.PutString(k, v, 0)
		tx.Commit()
	}))
}

// BenchmarkSetExisting measures the cost of events for a write.
func BenchmarkSetExisting(b *testing.B) {
	for _, c := range []struct {
		name string
		to   Listener
	}{{"no listener", nil}, {"one listener", func([]Event) {}}} {
		b.Run(c.name, func(b *testing.B) {
			e := newEngine(b, Options{})
			if c.to != nil {
				stop, err := e.Listen(b.Context(), nil, c.to)
				require.NoError(b, err)
				defer stop()
			}
			k, v := key("k"), []byte("value")
			put(b, e, "k")
			b.ReportAllocs()
			for b.Loop() {
				tx := e.BeginKey(k)
				if err := tx.PutString(k, v, 0); err != nil {
					b.Fatal(err)
				}
				tx.Commit()
			}
		})
	}
}
