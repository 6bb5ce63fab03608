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

func infoMemory(r *report) {
	u := r.c.memoryUse(r.store)
	cfg := r.c.srv.eng.Config()
	r.bytes("used_memory", u.keys)
	r.bytes("used_memory_rss", u.resident)
	r.bytes("used_memory_peak", u.peak)
	r.line("used_memory_peak_perc", percent(u.keys, u.peak))
	r.line("used_memory_overhead", u.table)
	r.line("used_memory_startup", 0)
	r.line("used_memory_dataset", u.keys-u.table)
	r.line("used_memory_dataset_perc", percent(u.keys-u.table, u.keys))
	r.line("allocator_allocated", u.allocated())
	r.line("allocator_active", u.active())
	r.line("allocator_resident", u.held())
	r.bytes("total_system_memory", u.machine)
	infoScripts(r)
	r.bytes("maxmemory", cfg.MaxMemory)
	r.line("maxmemory_policy", cfg.Policy)
	r.overhead("allocator_frag", u.active(), u.allocated())
	r.overhead("allocator_rss", u.held(), u.active())
	r.overhead("rss_overhead", u.resident, u.held())
	r.overhead("mem_fragmentation", u.resident, u.allocated())
	r.line("mem_not_counted_for_evict", 0)
	r.line("mem_replication_backlog", u.backlog)
	r.line("mem_total_replication_buffers", u.backlog)
	r.line("mem_clients_slaves", 0)
	r.line("mem_clients_normal", u.clients)
	r.line("mem_cluster_links", 0)
	r.line("mem_aof_buffer", u.log)
	r.line("mem_allocator", runtime.Version())
	r.line("active_defrag_running", 0)
	r.line("lazyfree_pending_objects", 0)
	r.line("lazyfreed_objects", r.store.Stats().LazyFreed)
	r.line("reside_no_evict_keys", joinPatterns(cfg.NoEvict))
}

func infoScripts(r *report) {
	n, sources := r.c.srv.scripts.Cache.Size()
	r.line("used_memory_lua", 0)
	r.line("used_memory_vm_eval", 0)
	r.line("used_memory_lua_human", humanBytes(0))
	r.line("used_memory_scripts_eval", sources)
	r.line("number_of_cached_scripts", n)
	now := r.c.srv.cluster.catalog()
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
