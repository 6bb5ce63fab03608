package server

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/acl"
	"github.com/residedb/reside/internal/pubsub"
)

// infoStats writes the Stats section of INFO. Fields about forks, defragmentation, I/O threads and the expiration
// cycle's time limit are 0.
func infoStats(report *report) {
	st := &report.conn.srv.stats
	stats := report.store.Stats()
	tracking := report.store.TrackStats()
	calls := st.total(func(c *commandStats) *atomic.Int64 { return &c.calls }) + report.conn.srv.repl.Commands.Total()
	nanos := st.total(func(c *commandStats) *atomic.Int64 { return &c.nanos })
	repl := report.conn.srv.repl.Status()
	rate := st.rates.sample(report.conn.srv.eng.Now(), [...]int64{calls, st.received.Load(), st.sent.Load(), repl.Received, repl.Sent, st.reads.Load(), nanos})
	zero := func(names ...string) {
		for _, name := range names {
			report.line(name, 0)
		}
	}
	report.line("total_connections_received", st.connections.Load())
	report.line("total_commands_processed", calls)
	report.line("instantaneous_ops_per_sec", int64(rate[0]))
	report.line("total_net_input_bytes", st.received.Load())
	report.line("total_net_output_bytes", st.sent.Load())
	report.line("total_net_repl_input_bytes", repl.Received)
	report.line("total_net_repl_output_bytes", repl.Sent)
	report.line("instantaneous_input_kbps", kilobytes(rate[1]))
	report.line("instantaneous_output_kbps", kilobytes(rate[2]))
	report.line("instantaneous_input_repl_kbps", kilobytes(rate[3]))
	report.line("instantaneous_output_repl_kbps", kilobytes(rate[4]))
	report.line("rejected_connections", st.rejected.Load())
	report.line("sync_full", repl.Full)
	report.line("sync_partial_ok", repl.Partial)
	report.line("sync_partial_err", repl.Missed)
	report.line("expired_keys", stats.Expired)
	report.line("expired_stale_perc", "0.00")
	zero("expired_time_cap_reached_count", "expire_cycle_cpu_milliseconds")
	report.line("evicted_keys", stats.Evicted)
	report.line("evicted_clients", st.evictedClients.Load())
	zero("total_eviction_exceeded_time", "current_eviction_exceeded_time")
	report.line("keyspace_hits", stats.Hits)
	report.line("keyspace_misses", stats.Misses)
	for k, name := range [...]string{pubsub.Channel: "pubsub_channels", pubsub.Pattern: "pubsub_patterns", pubsub.Shard: "pubsubshard_channels"} {
		report.line(name, report.conn.srv.eng.Hub().Len(pubsub.Kind(k)))
	}
	zero("latest_fork_usec", "total_forks", "migrate_cached_sockets",
		"slave_expires_tracked_keys", "active_defrag_hits", "active_defrag_misses", "active_defrag_key_hits", "active_defrag_key_misses",
		"total_active_defrag_time", "current_active_defrag_time")
	report.line("tracking_total_keys", tracking.Keys)
	report.line("tracking_total_items", tracking.Items)
	report.line("tracking_total_prefixes", tracking.Prefixes)
	zero("unexpected_error_replies")
	report.line("total_error_replies", st.errorReplies())
	report.line("reside_panics", report.conn.srv.eng.Panics().Count)
	zero("dump_payload_sanitizations")
	report.line("total_reads_processed", st.reads.Load())
	report.line("total_writes_processed", st.writes.Load())
	zero("io_threaded_reads_processed", "io_threaded_writes_processed", "reply_buffer_shrinks", "reply_buffer_expands")
	// A read from a client stands for a cycle of Redis's event loop, and only the time spent in commands is measured.
	report.line("eventloop_cycles", st.reads.Load())
	report.line("eventloop_duration_sum", nanos/1000)
	report.line("eventloop_duration_cmd_sum", nanos/1000)
	report.line("instantaneous_eventloop_cycles_per_sec", int64(rate[5]))
	report.line("instantaneous_eventloop_duration_usec", int64(rate[6]/1000/max(rate[5], 1)))
	report.line("acl_access_denied_auth", st.denied[acl.DeniedAuth].Load())
	report.line("acl_access_denied_cmd", st.denied[acl.DeniedCommand].Load())
	report.line("acl_access_denied_key", st.denied[acl.DeniedKey].Load())
	report.line("acl_access_denied_channel", st.denied[acl.DeniedChannel].Load())
}

func kilobytes(bytes float64) string { return fmt.Sprintf("%.2f", bytes/1024) }

// A rateMeter computes per-second rates, averaged since the previous sample. It needs no background goroutine, so
// it costs nothing unless INFO is called.
type rateMeter struct {
	mu     sync.Mutex
	at     int64 // unix ms
	counts [7]int64
	rates  [7]float64
}

// minSampleMillis is the shortest interval over which a rate is averaged.
const minSampleMillis = 100

func (p *rateMeter) sample(ms int64, counts [7]int64) [7]float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if took := ms - p.at; took >= minSampleMillis || took < 0 {
		for i, n := range counts {
			p.rates[i] = max(float64(n-p.counts[i])*1000/float64(max(took, 1)), 0)
		}
		p.at = ms
		p.counts = counts
	}
	return p.rates
}
