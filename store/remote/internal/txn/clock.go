package txn

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// maxClockAge is the age from which a reading of the server's clock is too old for a call that depends on the time. A
// short transaction therefore needs no round trip for the time.
const maxClockAge = 10 * time.Millisecond

// serverClock is the clock of the local engine. It shows the server's time as of the latest reply to TIME. It does not
// advance by itself, because the clock of a fake server may stand still or jump.
type serverClock struct {
	now    time.Time
	readAt time.Time // when now was set, by the local clock; zero before the first round trip
	local  bool      // the server has refused TIME and its substitute, so the local clock stands in for it
}

func (c *serverClock) Now() time.Time                               { return c.now }
func (c *serverClock) AfterFunc(time.Duration, func()) clocks.Timer { return c }
func (c *serverClock) Stop() bool                                   { return true }

// roundTripWithTime is like roundTrip, but also sets the local engine's clock.
func (t *Tx) roundTripWithTime(ctx context.Context, keys []engine.Key, commands []Args) ([]reply.Value, error) {
	clock := &t.local.clock
	n := len(commands)
	if !clock.local {
		commands = append(commands, stringArgs("TIME"))
	}
	replies, err := t.roundTrip(ctx, keys, commands)
	if err != nil {
		return nil, err
	}
	if !clock.local && replies[n].Kind == reply.Error {
		replies[n], t.err = t.conn.TimeByScript(ctx)
		if t.err != nil {
			return nil, t.err
		}
	}

	clock.readAt = time.Now()
	clock.local = clock.local || replies[n].Kind != reply.Array
	if clock.local {
		clock.now = clock.readAt
	} else {
		now := replies[n]
		clock.now = time.Unix(parseInt(now.At(0).Text), 1000*parseInt(now.At(1).Text))
	}
	return replies[:n], nil
}

// refreshClock reads the server's time again if the last reading is too old, so that a TTL counts from its own call.
// Before the first key the connection has no server, and the call's keys will bring the time with them.
func (t *Tx) refreshClock(ctx context.Context) error {
	if at := t.local.clock.readAt; at.IsZero() || time.Since(at) < maxClockAge {
		return nil
	}
	_, err := t.roundTripWithTime(ctx, nil, nil)
	return err
}

// dependsOnTime reports whether q may set or return a TTL, or a time in a stream.
func dependsOnTime(q *command.Request) bool {
	switch name := q.Info.Name; name {
	case "set":
		const withoutOptions = 3
		return q.Script != nil || len(q.Commands[0]) > withoutOptions
	case "setex", "psetex", "msetex", "getex", "increx", "hsetex", "hgetex", "restore":
		return true
	default:
		return q.Info.Group == "stream" || strings.Contains(name, "expire") || strings.HasSuffix(name, "ttl")
	}
}

// deferExpirations keeps the queue from losing data to TTLs that elapse before the commit. The server deletes a key or
// field as soon as it receives such a TTL, but the later commands were computed with that data still there. These TTLs
// are therefore extended where they are, and set at the end of the queue.
func (t *Tx) deferExpirations() {
	const margin = time.Second // for the commit's way to the server
	clock := &t.local.clock
	limit := clock.now.Add(time.Since(clock.readAt) + margin).UnixMilli()

	deferred := false
	usedLater := map[string]bool{}
	for _, w := range slices.Backward(t.queue) {
		if i := expirationIndex(w); i > 0 && usedLater[string(w[1])] && parseInt(w[i]) <= limit {
			w[i] = formatInt(limit + time.Hour.Milliseconds())
			deferred = true
		}
		usedLater[string(w[keyIndex(w)])] = true
	}
	if !deferred {
		return
	}

	// A TTL may have moved with its key, so the local copies tell which ones remain to be set.
	_ = t.local.run(func(tx *engine.Tx) error {
		for _, k := range t.keys {
			if k.loaded {
				e, _ := tx.LookupNoEffects(k.Key)
				t.queueExpirations(k, e, limit)
			}
		}
		return nil
	})
}

// expirationIndex returns the index of the expiration time in the queued command w, or 0 if it sets none.
func expirationIndex(w Args) int {
	switch name := nameOf(w); {
	case name == "pexpireat", name == "hpexpireat":
		return 2
	case name == "set" && len(w) == 5: // SET key value PXAT time
		return 4
	}
	return 0
}

// queueExpirations queues the commands that set the expiration times of e, the local entry of k, up to limit. e may be
// nil.
func (t *Tx) queueExpirations(k *key, e *engine.Entry, limit int64) {
	if e == nil {
		return
	}
	if e.Kind() == engine.Hash {
		h := e.Hash()
		h.Expired(limit+1, func(name []byte) bool {
			field := bytes.Clone(name)
			at := formatInt(h.Deadline(field))
			t.queue = append(t.queue, cmd("HPEXPIREAT", k.B, at, []byte("FIELDS"), []byte("1"), field))
			return true
		})
	}
	if at := e.Deadline(); at != 0 && at <= limit {
		t.queue = append(t.queue, cmd("PEXPIREAT", k.B, formatInt(at)))
	}
}
