package server

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/wire"
)

// replication returns the replication status and backlog size for INFO and ROLE. The status also covers followers,
// the stores that replicate through package replicate rather than PSYNC. They are listed without an address, and
// with their log position as the offset. If this store is itself such a follower, it cannot tell whether its
// primary is reachable.
func (s *Server) replication(store statistics) (st repl.Status, backlog int64) {
	st = s.repl.Status()
	backlog = s.repl.Config().Backlog
	st.Replicas = append(st.Replicas, st.Refused...) // sentinel learns of replicas only from their primary
	followers, kept := store.Followers()
	for _, at := range followers.Positions {
		f := repl.ReplicaStatus{State: repl.Online, Offset: at}
		if at == engine.NoPosition {
			f = repl.ReplicaStatus{State: repl.SendingSnapshot}
		}
		st.Replicas = append(st.Replicas, f)
	}
	follower := st.Link == nil && s.eng.Replica()
	switch {
	case follower && st.On:
		st.Link = new(repl.LinkState)
	case follower:
		st.Link = &repl.LinkState{Phase: repl.Following, LastRead: time.Now()}
		st.Offset = store.Position()
	}
	if kept && !st.On {
		st.On = true
		st.Offset = store.Position()
		st.First = followers.First - 1
		backlog = followers.Capacity
	}
	s.cluster.addLinks(&st)
	return st, backlog
}

func hostAndPort(address string) (string, int64) {
	host, port, _ := net.SplitHostPort(address)
	n, _ := strconv.ParseInt(port, 10, 64)
	return host, n
}

// role implements ROLE.
func (c *conn) role(command.NoArgs) (replyFunc, error) {
	store, err := c.statistics()
	if err != nil {
		return nil, err
	}
	st, _ := c.srv.replication(store)
	if st.Link != nil {
		return func(w *wire.Writer) { putReplicaRole(w, st) }, nil
	}
	online := slices.DeleteFunc(st.Replicas, func(r repl.ReplicaStatus) bool {
		return r.State != repl.Online && r.State != repl.Refused
	})
	return func(w *wire.Writer) {
		w.Array(3)
		w.BulkString("master")
		w.Int(st.Offset)
		w.Array(len(online))
		for _, r := range online {
			w.Array(3)
			w.BulkString(r.Host)
			w.BulkString(fmt.Sprint(r.Port))
			w.BulkString(fmt.Sprint(r.Offset))
		}
	}, nil
}

func putReplicaRole(w *wire.Writer, st repl.Status) {
	host, port := hostAndPort(st.Link.Address)
	if st.Link.Phase != repl.Following {
		st.Offset = -1
	}
	w.Array(5)
	w.BulkString("slave")
	w.BulkString(host)
	w.Int(port)
	w.BulkString(linkStateName(st.Link))
	w.Int(st.Offset)
}

func infoReplication(report *report) {
	st, backlog := report.conn.srv.replication(report.store)
	config := report.conn.srv.repl.Config()
	if st.Link != nil {
		infoLink(report, st, config)
	} else {
		report.line("role", "master")
	}
	report.line("connected_slaves", len(st.Replicas))
	if config.MinReplicas > 0 && config.MaxLag > 0 {
		report.line("min_slaves_good_slaves", st.GoodReplicas)
	}
	for i, p := range st.Replicas {
		report.line(fmt.Sprint("slave", i), fmt.Sprintf("ip=%s,port=%d,state=%s,offset=%d,lag=%d", p.Host, p.Port, p.State, p.Offset, p.Lag/time.Second))
	}
	report.line("master_failover_state", st.Failover)
	report.line("master_replid", st.ID)
	report.line("master_replid2", cmp.Or(st.FormerID, strings.Repeat("0", repl.IDLength)))
	report.line("master_repl_offset", st.Offset)
	report.line("second_repl_offset", orElse(st.FormerID != "", st.FormerEnd+1, -1))
	report.line("repl_backlog_active", flag(st.On))
	report.line("repl_backlog_size", backlog)
	report.line("repl_backlog_first_byte_offset", orElse(st.On, st.First+1, 0))
	report.line("repl_backlog_histlen", orElse(st.On, st.Offset-st.First, 0))
	if st.Behind {
		report.line("master_behind_replica", 1)
	}
	report.reason("repl_last_dropped", st.Dropped)
}

// infoLink writes the INFO fields about a replica's link to its primary. A replica that needs a full sync reports
// offset 0, so that Sentinel does not promote it with its old data.
func infoLink(report *report, st repl.Status, config repl.Config) {
	l := st.Link
	set := report.conn.srv.settings.Load()
	host, port := hostAndPort(l.Address)
	up := l.Phase == repl.Following
	offset := orElse(l.Outdated, 0, st.Offset)
	report.line("role", "slave")
	report.line("master_host", host)
	report.line("master_port", port)
	report.line("master_link_status", orElse(up, "up", "down"))
	report.line("master_last_io_seconds_ago", orElse(up, secondsSince(l.LastRead), -1))
	report.line("master_sync_in_progress", flag(l.Phase == repl.Loading))
	report.line("slave_read_repl_offset", offset)
	report.line("slave_repl_offset", offset)
	if l.Phase == repl.Loading {
		report.line("master_sync_total_bytes", l.Total)
		report.line("master_sync_read_bytes", l.Loaded)
		report.line("master_sync_left_bytes", l.Total-l.Loaded)
		report.line("master_sync_perc", fmt.Sprintf("%.2f", orElse(l.Total > 0, 100*float64(l.Loaded)/float64(l.Total), 0)))
		report.line("master_sync_last_io_seconds_ago", secondsSince(l.LastRead))
	}
	if !up {
		report.line("master_link_down_since_seconds", secondsSince(l.Down))
		report.reason("master_link_error", l.Err)
	}
	report.line("slave_priority", orElse(st.Unfit || report.conn.srv.eng.Partial(), 0, set.priority))
	report.line("slave_read_only", flag(!config.Writable))
	report.line("replica_announced", flag(set.announced))
}

// reason writes a field with the text of err on one line, unless err is nil.
func (r *report) reason(name string, err error) {
	if err != nil {
		r.line(name, strings.Join(strings.Fields(err.Error()), " "))
	}
}

func orElse[T any](cond bool, then, otherwise T) T {
	if cond {
		return then
	}
	return otherwise
}

func secondsSince(t time.Time) int64 { return orElse(t.IsZero(), -1, int64(time.Since(t)/time.Second)) }
