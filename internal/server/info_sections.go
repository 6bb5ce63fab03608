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

func infoServer(r *report) {
	s := r.c.srv
	uptime := (s.eng.Now() - s.started) / 1000
	r.line("redis_version", s.reportedVersion())
	r.line("redis_git_sha1", "00000000")
	r.line("redis_git_dirty", 0)
	r.line("redis_build_id", "0")
	r.line("redis_mode", r.c.srv.mode())
	r.line("reside_version", Version)
	r.line("os", runtime.GOOS+" "+runtime.GOARCH)
	r.line("arch_bits", strconv.IntSize)
	r.line("monotonic_clock", "POSIX clock_gettime")
	r.line("multiplexing_api", "go")
	r.line("atomicvar_api", "sync/atomic")
	r.line("gcc_version", "0.0.0")
	r.line("go_version", runtime.Version())
	r.line("process_id", os.Getpid())
	r.line("process_supervised", "no")
	r.line("run_id", s.runID)
	r.line("tcp_port", r.c.port())
	r.line("server_time_usec", s.eng.Clock().Now().UnixMicro())
	r.line("uptime_in_seconds", uptime)
	r.line("uptime_in_days", uptime/86400)
	hz := cmp.Or(r.c.srv.config.settings.Load().storedInt("hz"), 10)
	r.line("hz", hz)
	r.line("configured_hz", hz)
	r.line("lru_clock", r.store.Now()/1000&(1<<24-1))
	program, _ := os.Executable()
	r.line("executable", program)
	r.line("config_file", r.c.srv.config.opt.ConfigFile)
	r.line("io_threads_active", 0)
	if p := s.stopping.pending(); p != nil {
		r.line("shutdown_in_milliseconds", max(time.Until(p.deadline).Milliseconds(), 0))
	}
}

func infoClients(r *report) {
	s := r.c.srv
	clients := s.clients()
	var maxIn, maxOut int64
	blocked := r.store.Stats().Waiting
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
	r.line("connected_clients", connected)
	r.line("cluster_connections", 0)
	r.line("maxclients", s.settings.Load().maxClients)
	r.line("client_recent_max_input_buffer", maxIn)
	r.line("client_recent_max_output_buffer", maxOut)
	r.line("blocked_clients", blocked)
	r.line("tracking_clients", r.store.TrackStats().Clients)
	r.line("clients_in_timeout_table", 0)
	keys, onNoKey := s.blockingKeys()
	r.line("total_blocking_keys", keys)
	r.line("total_blocking_keys_on_nokey", onNoKey)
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
	for i, named := range r.c.srv.table.All() {
		st := &r.c.srv.stats.commands[i]
		replicated, spent := r.c.srv.repl.Commands.Of(named.Meta().Name)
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
	st := &r.c.srv.stats
	st.mu.Lock()
	defer st.mu.Unlock()
	for _, code := range slices.Sorted(maps.Keys(st.errors)) {
		r.line("errorstat_"+code, fmt.Sprintf("count=%d", st.errors[code]))
	}
}

func infoKeyspace(r *report) {
	for db := range r.c.srv.eng.Databases() {
		if k := r.store.Keyspace(db); k.Keys > 0 {
			r.line(fmt.Sprintf("db%d", db), fmt.Sprintf("keys=%d,expires=%d,avg_ttl=%d", k.Keys, k.Volatile, k.AvgTTL))
		}
	}
}
