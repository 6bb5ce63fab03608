package server

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strconv"
	"time"
)

func infoServer(report *report) {
	srv := report.conn.srv
	uptime := (srv.eng.Now() - srv.started) / 1000
	report.line("redis_version", srv.reportedVersion())
	report.line("redis_git_sha1", "00000000")
	report.line("redis_git_dirty", 0)
	report.line("redis_build_id", "0")
	report.line("redis_mode", report.conn.srv.mode())
	report.line("reside_version", Version)
	report.line("os", runtime.GOOS+" "+runtime.GOARCH)
	report.line("arch_bits", strconv.IntSize)
	report.line("monotonic_clock", "POSIX clock_gettime")
	report.line("multiplexing_api", "go")
	report.line("atomicvar_api", "sync/atomic")
	report.line("gcc_version", "0.0.0")
	report.line("go_version", runtime.Version())
	report.line("process_id", os.Getpid())
	report.line("process_supervised", "no")
	report.line("run_id", srv.runID)
	report.line("tcp_port", report.conn.port())
	report.line("server_time_usec", srv.eng.Clock().Now().UnixMicro())
	report.line("uptime_in_seconds", uptime)
	report.line("uptime_in_days", uptime/86400)
	hz := cmp.Or(report.conn.srv.settings.Load().storedInt("hz"), 10)
	report.line("hz", hz)
	report.line("configured_hz", hz)
	report.line("lru_clock", report.store.Now()/1000&(1<<24-1))
	program, _ := os.Executable()
	report.line("executable", program)
	report.line("config_file", report.conn.srv.opt.ConfigFile)
	report.line("io_threads_active", 0)
	if p := srv.stopping.pending(); p != nil {
		report.line("shutdown_in_milliseconds", max(time.Until(p.deadline).Milliseconds(), 0))
	}
}

func infoClients(report *report) {
	s := report.conn.srv
	clients := s.clients()
	var maxIn, maxOut int64
	blocked := report.store.Stats().Waiting
	for _, c := range clients {
		maxIn = max(maxIn, c.space.Load())
		maxOut = max(maxOut, c.sock.Buffered())
		if c.blocking.waitsForNoKey() {
			blocked++
		}
	}
	connected := len(slices.DeleteFunc(clients, (*conn).isReplica))
	if s.primaryClient() != nil {
		connected++
	}
	report.line("connected_clients", connected)
	report.line("cluster_connections", 0)
	report.line("maxclients", s.settings.Load().maxClients)
	report.line("client_recent_max_input_buffer", maxIn)
	report.line("client_recent_max_output_buffer", maxOut)
	report.line("blocked_clients", blocked)
	report.line("tracking_clients", report.store.TrackStats().Clients)
	report.line("clients_in_timeout_table", 0)
	keys, onNoKey := s.blockingKeys()
	report.line("total_blocking_keys", keys)
	report.line("total_blocking_keys_on_nokey", onNoKey)
}

// humanBytes formats a size as Redis does, for example "1.50M".
func humanBytes(n int64) string {
	if n < 1024 {
		return fmt.Sprintf("%dB", n)
	}
	f := float64(n)
	for _, unit := range []string{"K", "M", "G", "T"} {
		f /= 1024
		if f < 1024 {
			return fmt.Sprintf("%.2f%s", f, unit)
		}
	}
	return fmt.Sprintf("%.2fP", f/1024)
}

func infoCommandStats(r *report) {
	for i, named := range r.conn.srv.table.All() {
		st := &r.conn.srv.stats.commands[i]
		replicated, spent := r.conn.srv.repl.Commands.Of(named.Meta().Name)
		calls := st.calls.Load() + replicated
		micros := (st.nanos.Load() + spent.Nanoseconds()) / 1000
		if calls == 0 && st.rejected.Load() == 0 {
			continue
		}
		r.line("cmdstat_"+named.Meta().Name, fmt.Sprintf("calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d",
			calls, micros, float64(micros)/float64(max(calls, 1)), st.rejected.Load(), st.failed.Load()))
	}
}

func infoErrorStats(r *report) {
	st := &r.conn.srv.stats
	st.mu.Lock()
	defer st.mu.Unlock()
	for _, code := range slices.Sorted(maps.Keys(st.errors)) {
		r.line("errorstat_"+code, fmt.Sprintf("count=%d", st.errors[code]))
	}
}

func infoKeyspace(r *report) {
	for db := range r.conn.srv.eng.Databases() {
		if k := r.store.Keyspace(db); k.Keys > 0 {
			r.line(fmt.Sprintf("db%d", db), fmt.Sprintf("keys=%d,expires=%d,avg_ttl=%d", k.Keys, k.Volatile, k.AvgTTL))
		}
	}
}
