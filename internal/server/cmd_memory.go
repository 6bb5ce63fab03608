package server

import (
	"bytes"
	"fmt"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"strconv"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/wire"
)

func memoryInfo(name string, flags command.Flags, summary string) command.Info {
	return command.Info{Name: "memory|" + name, Group: "server", Since: "4.0.0", Flags: flags, Summary: summary}
}

func memoryDefs() []command.Command {
	return []command.Command{
		command.DefineSession(memoryInfo("doctor", 0, "Looks for problems with memory."), (*command.NoArgs).Walk, (*conn).memoryDoctor, &verbatim),
		command.DefineSession(memoryInfo("stats", command.WholeStore, "Returns a breakdown of memory use."), (*command.NoArgs).Walk, (*conn).memoryStats, &funcCodec),
		command.DefineSession(memoryInfo("purge", 0, "Returns unused memory to the operating system."), (*command.NoArgs).Walk,
			func(*conn, command.NoArgs) (r reply.None, err error) {
				debug.FreeOSMemory()
				return r, nil
			}, &reply.OK),
		command.DefineSession(memoryInfo("malloc-stats", 0, "Returns the allocator's own statistics."), (*command.NoArgs).Walk, allocatorStats, &verbatim),
		command.DefineSession(memoryInfo("help", command.Loading|command.Stale, "Lists the subcommands."), (*command.NoArgs).Walk,
			func(*conn, command.NoArgs) ([]string, error) {
				return command.Help("MEMORY",
					"DOCTOR", "    Return memory problems reports.",
					"MALLOC-STATS", "    Return internal statistics report from the memory allocator.",
					"PURGE", "    Attempt to purge dirty pages for reclamation by the allocator.",
					"STATS", "    Return information about the memory usage of the server.",
					"USAGE <key> [SAMPLES <count>]", "    Return memory in bytes used by <key> and its value. Nested values are",
					"    sampled up to <count> times (default: 5, 0 means sample all)."), nil
			}, &reply.Lines),
	}
}

// memoryStat is a field of MEMORY STATS.
type memoryStat struct {
	name  string
	value any // int64 or float64
}

func (c *conn) memoryStats(command.NoArgs) (replyFunc, error) {
	stats, err := c.statistics()
	if err != nil {
		return nil, err
	}
	u := c.memoryUse(stats)
	return func(w *wire.Writer) {
		head, tail := u.stats()
		w.Map(len(head) + len(u.databases) + len(tail))
		putStats(w, head)
		for _, db := range u.databases {
			w.BulkString("db." + strconv.Itoa(db.number))
			w.Map(3)
			putStats(w, []memoryStat{{"overhead.hashtable.main", db.TableBytes() - db.HeapBytes()}, {"overhead.hashtable.expires", db.HeapBytes()}, {"overhead.hashtable.slot-to-keys", int64(0)}})
		}
		putStats(w, tail)
	}, nil
}

// stats returns the fields of MEMORY STATS that precede and follow the per-database fields.
func (u *memoryUse) stats() (head, tail []memoryStat) {
	data := u.keys - u.table
	head = []memoryStat{
		{"peak.allocated", u.peak}, {"total.allocated", u.keys}, {"startup.allocated", int64(0)},
		{"replication.backlog", u.backlog}, {"clients.slaves", int64(0)}, {"clients.normal", u.clients},
		{"cluster.links", int64(0)}, {"aof.buffer", u.log}, {"lua.caches", int64(0)}, {"functions.caches", int64(0)},
	}
	tail = []memoryStat{
		{"overhead.total", u.table}, {"keys.count", u.count}, {"keys.bytes-per-key", u.keys / max(u.count, 1)},
		{"dataset.bytes", data}, {"dataset.percentage", 100 * ratio(data, u.keys)}, {"peak.percentage", 100 * ratio(u.keys, u.peak)},
		{"allocator.allocated", u.allocated()}, {"allocator.active", u.active()}, {"allocator.resident", u.held()},
	}
	for _, o := range []struct {
		ratio, bytes string
		more, than   int64
	}{
		{"allocator-fragmentation.ratio", "allocator-fragmentation.bytes", u.active(), u.allocated()},
		{"allocator-rss.ratio", "allocator-rss.bytes", u.held(), u.active()},
		{"rss-overhead.ratio", "rss-overhead.bytes", u.resident, u.held()},
		{"fragmentation", "fragmentation.bytes", u.resident, u.allocated()},
	} {
		tail = append(tail, memoryStat{o.ratio, ratio(o.more, o.than)}, memoryStat{o.bytes, o.more - o.than})
	}
	return head, tail
}

func putStats(w *wire.Writer, stats []memoryStat) {
	for _, s := range stats {
		w.BulkString(s.name)
		switch v := s.value.(type) {
		case int64:
			w.Int(v)
		case float64:
			w.Double(v)
		}
	}
}

// clientMemory returns the total size of all clients' buffers, in bytes.
func (c *conn) clientMemory() (n int64) {
	for _, target := range c.srv.clients() {
		n += target.space.Load() + target.sock.Buffered()
	}
	return n
}

// memoryDoctor implements MEMORY DOCTOR. It reports only problems that an operator can act on.
func (c *conn) memoryDoctor(command.NoArgs) (string, error) {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	cfg := c.srv.eng.Config()
	var data int64
	for _, e := range c.srv.cluster.engines() {
		data += e.Memory()
	}
	var b bytes.Buffer
	if cfg.MaxMemory > 0 && data > cfg.MaxMemory/10*9 {
		fmt.Fprintf(&b, " * The keys take %s of the %s that maxmemory allows (policy %s).\n", humanBytes(data), humanBytes(cfg.MaxMemory), cfg.Policy)
	}
	if idle := int64(m.HeapIdle - m.HeapReleased); idle > 64<<20 && idle > int64(m.HeapInuse) {
		fmt.Fprintf(&b, " * %s of the heap is idle; MEMORY PURGE returns it to the operating system.\n", humanBytes(idle))
	}
	if n := c.clientMemory(); n > 64<<20 {
		fmt.Fprintf(&b, " * Client buffers use %s.\n", humanBytes(n))
	}
	if b.Len() == 0 {
		return "No problems with memory were found.\n", nil
	}
	return "Problems with memory:\n" + b.String(), nil
}

// allocatorStats implements MEMORY MALLOC-STATS with the Go runtime's heap statistics.
func allocatorStats(*conn, command.NoArgs) (string, error) {
	var b bytes.Buffer
	if err := pprof.Lookup("heap").WriteTo(&b, 1); err != nil {
		return "", err
	}
	_, stats, _ := bytes.Cut(b.Bytes(), []byte("# runtime.MemStats"))
	return "# runtime.MemStats" + string(stats), nil
}
