package cluster

import (
	"log/slog"
	"time"

	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// A purger decides when deleted values are removed from a node's directory. It has the schedule of a standalone store.
type purger struct {
	dir      vfs.FS
	schedule durable.PurgeSchedule
	oldest   int64 // the time of the oldest change that Open has found in the log, in Unix ms
	found    bool  // oldest is valid
}

// observe is called with the data of each log entry while the directory is being opened.
func (p *purger) observe(data []byte) {
	for first, err := range protocol.Records(data) {
		if err != nil {
			return // applying the entry reports it
		}
		if !p.found || first.Clock < p.oldest {
			p.oldest = first.Clock
			p.found = true
		}
		return
	}
}

// resume schedules a purge for the changes of earlier runs. No task may be using the directory yet.
func (p *purger) resume(now int64) {
	if p.found {
		p.schedule.Resume(p.dir, p.oldest, now)
	} else {
		durable.ClearPostponed(p.dir)
	}
}

// runPurges purges the directory whenever that is due, until the node stops.
func (n *Node) runPurges() {
	for {
		n.purgeIfDue()
		select {
		case <-time.After(n.opts.Timeout):
		case <-n.Done():
			return
		}
	}
}

func (n *Node) purgeIfDue() {
	if !n.dir.HasData() {
		return
	}
	p := &n.purger
	now := n.front.Now()
	p.schedule.Changed(now)
	if due := p.schedule.Start(now); !due {
		return
	}

	err := n.core.Purge()
	if err == nil {
		p.schedule.Done()
		durable.ClearPostponed(p.dir)
	} else if n.Err() == nil {
		n.front.Log().Emit("purge", slog.LevelWarn, "cannot remove deleted values from the directory",
			"error", err.Error())
	}
}
