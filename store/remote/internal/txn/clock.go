package txn

import (
	"context"
	"strings"
	"time"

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
	local  bool      // the server has refused TIME, so the local clock stands in for it
}

func (c *serverClock) Now() time.Time                               { return c.now }
func (c *serverClock) AfterFunc(time.Duration, func()) engine.Timer { return c }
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

// repeatExpirations returns a PEXPIREAT for each written key whose TTL may elapse before the commit. The server deletes
// such a key as soon as the queue sets that TTL, and a later write in the queue would create it again without one.
func (t *Tx) repeatExpirations() (commands []Args) {
	const commitTime = time.Second // generous, because a needless PEXPIREAT changes nothing
	clock := &t.local.clock
	commit := clock.now.Add(time.Since(clock.readAt) + commitTime).UnixMilli()

	// A key whose last command sets the TTL needs none, and a second one would send another keyspace event.
	complete := map[string]bool{}
	for _, w := range t.queue {
		complete[string(w[keyIndex(w)])] = nameOf(w) == "set" || nameOf(w) == "pexpireat"
	}

	_ = t.local.run(func(tx *engine.Tx) error {
		for name, k := range t.keys {
			if !k.written || complete[name] {
				continue
			}
			if e, _ := tx.LookupNoEffects(k.Key); e != nil && e.Deadline() != 0 && e.Deadline() <= commit {
				commands = append(commands, cmd("PEXPIREAT", k.B, formatInt(e.Deadline())))
			}
		}
		return nil
	})
	return commands
}
