package server

import (
	"fmt"
	"runtime"

	"github.com/residedb/reside/internal/engine"
)

// memoryUse is a breakdown of memory use, in bytes. Only the keys count toward maxmemory; the process also has
// other memory, which the garbage collector manages.
type memoryUse struct {
	keys, peak int64 // current and peak memory of the keys
	table      int64 // the part of keys that is table overhead
	count      int64
	databases  []database // non-empty databases only

	clients int64 // client buffers
	backlog int64 // replication backlog
	log     int64 // records not yet written to the log

	heap     runtime.MemStats
	resident int64 // resident set size of the process
	machine  int64 // physical memory, or 0 if unknown
}

// database holds the statistics of one database.
type database struct {
	number int
	engine.Keyspace
}

func (c *conn) memoryUse(store statistics) *memoryUse {
	u := &memoryUse{clients: c.clientMemory(), machine: machineMemory()}
	for _, e := range c.srv.cluster.engines() {
		u.keys += e.Memory()
		u.peak += e.PeakMemory()
	}
	for db := range c.srv.eng.Databases() {
		if k := store.Keyspace(db); k.Keys > 0 {
			u.databases = append(u.databases, database{db, k})
			u.count += k.Keys
			u.table += k.TableBytes()
		}
	}
	followers, _ := store.Followers()
	u.backlog = followers.Bytes + c.srv.repl.Status().Memory
	if k := c.srv.persist; k != nil {
		u.log = int64(k.StatusAt(store.Position()).Waiting)
	}
	runtime.ReadMemStats(&u.heap)
	u.resident = residentMemory(&u.heap)
	return u
}

// allocated, active and held return Redis's allocator statistics for the Go heap: the bytes of allocated objects,
// of the spans in use, and of the heap not returned to the operating system.
func (u *memoryUse) allocated() int64 { return int64(u.heap.HeapAlloc) }
func (u *memoryUse) active() int64    { return int64(u.heap.HeapInuse) }
func (u *memoryUse) held() int64      { return int64(u.heap.HeapSys - u.heap.HeapReleased) }

func ratio(a, b int64) float64 { return float64(a) / float64(max(b, 1)) }

func percent(a, b int64) string { return fmt.Sprintf("%.2f%%", 100*ratio(a, b)) }

func infoMemory(report *report) {
	usage := report.conn.memoryUse(report.store)
	cfg := report.conn.srv.eng.Config()
	report.bytes("used_memory", usage.keys)
	report.bytes("used_memory_rss", usage.resident)
	report.bytes("used_memory_peak", usage.peak)
	report.line("used_memory_peak_perc", percent(usage.keys, usage.peak))
	report.line("used_memory_overhead", usage.table)
	report.line("used_memory_startup", 0)
	report.line("used_memory_dataset", usage.keys-usage.table)
	report.line("used_memory_dataset_perc", percent(usage.keys-usage.table, usage.keys))
	report.line("allocator_allocated", usage.allocated())
	report.line("allocator_active", usage.active())
	report.line("allocator_resident", usage.held())
	report.bytes("total_system_memory", usage.machine)
	infoScripts(report)
	report.bytes("maxmemory", cfg.MaxMemory)
	report.line("maxmemory_policy", cfg.Policy)
	report.overhead("allocator_frag", usage.active(), usage.allocated())
	report.overhead("allocator_rss", usage.held(), usage.active())
	report.overhead("rss_overhead", usage.resident, usage.held())
	report.overhead("mem_fragmentation", usage.resident, usage.allocated())
	report.line("mem_not_counted_for_evict", 0)
	report.line("mem_replication_backlog", usage.backlog)
	report.line("mem_total_replication_buffers", usage.backlog)
	report.line("mem_clients_slaves", 0)
	report.line("mem_clients_normal", usage.clients)
	report.line("mem_cluster_links", 0)
	report.line("mem_aof_buffer", usage.log)
	report.line("mem_allocator", runtime.Version())
	report.line("active_defrag_running", 0)
	report.line("lazyfree_pending_objects", 0)
	report.line("lazyfreed_objects", report.store.Stats().LazyFreed)
	report.line("reside_no_evict_keys", joinPatterns(cfg.NoEvict))
}

func infoScripts(r *report) {
	n, sources := r.conn.srv.scripts.Cache.Size()
	r.line("used_memory_lua", 0)
	r.line("used_memory_vm_eval", 0)
	r.line("used_memory_lua_human", humanBytes(0))
	r.line("used_memory_scripts_eval", sources)
	r.line("number_of_cached_scripts", n)
	now := r.conn.srv.cluster.catalog()
	functions := int64(0)
	for _, l := range now.Libraries {
		functions += int64(len(l.Source))
	}
	r.line("number_of_functions", now.NumFunctions())
	r.line("number_of_libraries", len(now.Libraries))
	r.line("used_memory_vm_functions", 0)
	r.bytes("used_memory_vm_total", 0)
	r.line("used_memory_functions", functions)
	r.bytes("used_memory_scripts", sources+functions)
}

// bytes writes the field name with the size n, and the field name_human with its human-readable form.
func (r *report) bytes(name string, n int64) {
	r.line(name, n)
	r.line(name+"_human", humanBytes(n))
}

// overhead writes two INFO fields: <name>_ratio with size/base, and <name>_bytes with size-base.
func (r *report) overhead(name string, size, base int64) {
	r.line(name+"_ratio", fmt.Sprintf("%.2f", ratio(size, base)))
	r.line(name+"_bytes", size-base)
}
