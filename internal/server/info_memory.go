package server

import (
	"fmt"
	"runtime"

	"github.com/residedb/reside/internal/engine"
)

// memoryUse is what memory is used for. What maxmemory is held against are the keys; the
// process has more, which the garbage collector looks after.
type memoryUse struct {
	keys, peak int64 // of the keys
	table      int64 // of it, what finds them
	count      int64
	databases  []database // that are not empty

	clients int64 // buffers
	backlog int64 // for followers
	log     int64 // records that wait for the log

	heap     runtime.MemStats
	resident int64 // of the process
	machine  int64 // all there is, 0 if the system does not tell
}

// database is what a database holds.
type database struct {
	number int
	engine.Keyspace
}

func (c *conn) memoryUse(store statistics) *memoryUse {
	u := &memoryUse{keys: c.srv.eng.Memory(), peak: c.srv.eng.PeakMemory(), clients: c.clientMemory(), machine: machineMemory()}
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

// The allocator, as Redis tells of it: what is allocated, the spans that have it, and what
// of the heap the system has not got back.
func (u *memoryUse) allocated() int64 { return int64(u.heap.HeapAlloc) }
func (u *memoryUse) active() int64    { return int64(u.heap.HeapInuse) }
func (u *memoryUse) held() int64      { return int64(u.heap.HeapSys - u.heap.HeapReleased) }

func ratio(a, b int64) float64 { return float64(a) / float64(max(b, 1)) }

func percent(a, b int64) string { return fmt.Sprintf("%.2f%%", 100*ratio(a, b)) }

func infoMemory(r *report) {
	u, cfg := r.c.memoryUse(r.store), r.c.srv.eng.Config()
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
}

func infoScripts(r *report) {
	n, sources := r.c.srv.scripts.Cache.Size()
	r.line("used_memory_lua", 0)
	r.line("used_memory_vm_eval", 0)
	r.line("used_memory_lua_human", humanBytes(0))
	r.line("used_memory_scripts_eval", sources)
	r.line("number_of_cached_scripts", n)
	now := r.c.srv.scripts.Catalog()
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

// bytes is a line with a size, and one for people.
func (r *report) bytes(name string, n int64) {
	r.line(name, n)
	r.line(name+"_human", humanBytes(n))
}

// overhead tells how much more one size is than another.
func (r *report) overhead(name string, more, than int64) {
	r.line(name+"_ratio", fmt.Sprintf("%.2f", ratio(more, than)))
	r.line(name+"_bytes", more-than)
}
