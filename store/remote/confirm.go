package remote

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hashslot"
)

// This file implements Options.Wait.
//
// WAIT alone is not enough. Since Redis 7.2 it covers only the changes that its own connection made. A write that
// changes nothing, such as a repeated SADD, depends on an earlier write that the replicas may lack. So the
// replicas' offsets are compared with the primary's offset after the write.

var infoReplication = stringArgs("INFO", "replication")

// checkConfirm fails if the server would refuse the commands of confirm. It precedes a write, which would otherwise run
// and then fail with ErrUnknown.
func (d *dedicated) checkConfirm(ctx context.Context, sync bool) error {
	if sync {
		if err := d.checkSync(ctx); err != nil {
			return err
		}
	}
	return d.checkWait(ctx)
}

// confirm waits until the connection's last command is on the primary's disk if sync is true, and until the number of
// replicas required by Options.Wait have caught up with it. keys are the keys of that command. An error from confirm
// matches ErrUnknown, and the command must not be retried.
func (d *dedicated) confirm(ctx context.Context, keys []engine.Key, sync bool) error {
	if sync {
		if err := d.awaitSync(ctx); err != nil {
			return err
		}
	}
	if d.servers.opts.Wait == 0 {
		return nil
	}
	n, err := d.replicated(ctx, keys)
	if err == nil && n < d.servers.opts.Wait {
		err = asynclog.Errorf("only %d of the %d required replicas confirmed the write", n, d.servers.opts.Wait)
	}
	if err != nil {
		return &command.UnconfirmedError{Cause: failureOf(err).err}
	}
	return nil
}

// replicated waits for replicas to catch up with the connection's last command, and returns how many have. It stops
// waiting when their number reaches Options.Wait, or after half of Options.Timeout.
func (d *dedicated) replicated(ctx context.Context, keys []engine.Key) (int, error) {
	o := &d.servers.opts
	end := time.Now().Add(o.Timeout / 2)
	wait := stringArgs("WAIT", strconv.Itoa(o.Wait), strconv.FormatInt(o.Timeout.Milliseconds()/2+1, 10))
	replies, err := d.roundTrip(ctx, infoReplication, wait, infoReplication)
	if err == nil {
		err = d.check(replies[1])
	}
	if err != nil {
		return 0, err
	}
	if n := int(replies[1].N); n < o.Wait || len(keys) == 0 { // a write without keys is always replicated
		return n, nil
	}
	offset := primaryOffset.FindSubmatch(replies[0].Text)
	if offset == nil {
		return d.replicatedMarker(ctx, keys[0], wait)
	}
	want, _ := strconv.ParseInt(string(offset[1]), 10, 64)
	n := replicasAt(replies[2], want)
	if n < o.Wait {
		d.requestAcks()
	}
	for pause := 100 * time.Microsecond; n < o.Wait && time.Now().Before(end); pause = min(2*pause, 20*time.Millisecond) {
		sleep(ctx, pause, d.lifetime.Done())
		info, err := d.do(ctx, infoReplication)
		if err != nil {
			return 0, err
		}
		n = replicasAt(info, want)
	}
	return n, nil
}

var (
	primaryOffset = regexp.MustCompile(`\nmaster_repl_offset:(\d+)`)
	replicaOffset = regexp.MustCompile(`,state=online,offset=(\d+)`)
)

// replicasAt returns the number of replicas that have acknowledged at least the given replication offset, according
// to the INFO reply info.
func replicasAt(info reply.Value, offset int64) (n int) {
	for _, m := range replicaOffset.FindAllSubmatch(info.Text, -1) {
		if has, _ := strconv.ParseInt(string(m[1]), 10, 64); has >= offset {
			n++
		}
	}
	return n
}

// requestAcks makes the primary ask its replicas for their replication offsets now; otherwise they report only once
// a second. A primary asks only when a WAIT blocks, so requestAcks sends a WAIT for more replicas than can exist.
// That WAIT may take 100 ms, so it is sent in the background on a separate connection.
func (d *dedicated) requestAcks() {
	s := d.servers
	db := d.db
	r := route{addr: d.addr}
	go s.local.Contained("requesting acknowledgements", func() {
		if other, err := s.acquireAt(s.lifetime, db, r); err == nil {
			defer other.release()
			_, _ = other.doStrings(s.lifetime, "WAIT", "1000000", "1") // if it fails, the periodic report has to do
		}
	})()
}

// replicatedMarker waits for replicas to catch up with the primary by sending waitCommand, a WAIT, and returns how
// many have. It is the fallback for an ACL user who may not read the replicas' offsets with INFO. WAIT covers the
// replication stream only up to the connection's own last write. replicatedMarker therefore first makes a write: it
// sets and deletes a temporary key in the slot of k.
func (d *dedicated) replicatedMarker(ctx context.Context, k engine.Key, waitCommand [][]byte) (int, error) {
	marker := string(k.B) + ":reside-wait"
	if d.cluster && hashslot.KeySlot([]byte(marker)) != hashslot.KeySlot(k.B) {
		marker = "{" + string(k.B) + "}:reside-wait"
	}
	replies, err := d.roundTrip(ctx, stringArgs("SET", marker, "", "PX", "1000"), stringArgs("DEL", marker), waitCommand)
	if err != nil {
		return 0, err
	}
	if err := d.check(replies[0]); err != nil {
		return 0, fmt.Errorf("Options.Wait requires permission to run INFO or to set the key %q: %w", marker, failureOf(err).err)
	}
	return int(replies[2].N), d.check(replies[2])
}
