package bench

import (
	"bufio"
	"fmt"
	"io"
	"math"
	"net"
	"runtime"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/bench/peak"
)

// memoryWorkload is a data shape whose memory use is compared across implementations.
type memoryWorkload struct {
	name    string
	per     int     // number of elements per reported item
	target  float64 // maximum bytes per item for Reside
	impls   []impl
	command func(d data, i int) []string // returns the Redis command that adds element i
}

// memoryMeter measures the memory of one implementation. Its open function creates an empty instance: fill adds
// element i, and weigh returns the total bytes in use.
type memoryMeter struct {
	name string
	open func(d data) (fill func(i int), weigh func() int64, end func())
}

// onHeap returns a memoryMeter that fills the implementation e by running the first step of its workload, and
// measures the growth of the Go heap.
func onHeap(e impl) memoryMeter {
	return memoryMeter{e.name, func(d data) (func(int), func() int64, func()) {
		before := heap()
		steps, end := e.open(d)
		return steps[0].do, func() int64 { return heap() - before }, end
	}}
}

// heap runs a garbage collection and returns the size of the live heap in bytes.
func heap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// inRedis returns a meter that fills the redis-server at addr using command and measures the growth of used_memory.
func inRedis(addr string, command func(d data, i int) []string) memoryMeter {
	return memoryMeter{redisPeer, func(d data) (func(int), func() int64, func()) {
		c, err := dialRedis(addr)
		check(err)
		before := c.memory()
		return func(i int) { c.send(command(d, i)...) }, func() int64 { return c.memory() - before }, c.end
	}}
}

// redisConn is a connection to redis-server with replies turned off (CLIENT REPLY OFF).
type redisConn struct {
	net.Conn
	in  *bufio.Reader
	out *bufio.Writer
}

func dialRedis(addr string) (*redisConn, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	c := &redisConn{conn, bufio.NewReader(conn), bufio.NewWriter(conn)}
	c.send("FLUSHALL", "SYNC")
	c.line()
	c.send("CLIENT", "REPLY", "OFF")
	return c, nil
}

func (c *redisConn) send(words ...string) {
	fmt.Fprintf(c.out, "*%d\r\n", len(words))
	for _, w := range words {
		_, _ = c.out.WriteString("$" + strconv.Itoa(len(w)) + "\r\n" + w + "\r\n")
	}
}

// line flushes buffered commands and reads the next reply line.
func (c *redisConn) line() string {
	check(c.out.Flush())
	s, err := c.in.ReadString('\n')
	check(err)
	return strings.TrimSuffix(s, "\r\n")
}

// memory waits for all sent commands to finish and returns the server's used_memory.
func (c *redisConn) memory() int64 {
	c.send("CLIENT", "REPLY", "ON")
	c.line()
	c.send("INFO", "memory")
	size, err := strconv.Atoi(c.line()[1:])
	check(err)
	text := make([]byte, size+len("\r\n"))
	_, err = io.ReadFull(c.in, text)
	check(err)
	_, rest, _ := strings.Cut(string(text), "used_memory:")
	number, _, _ := strings.Cut(rest, "\r\n")
	n, err := strconv.ParseInt(number, 10, 64)
	check(err)
	c.send("CLIENT", "REPLY", "OFF")
	return n
}

func (c *redisConn) end() {
	c.send("FLUSHALL", "SYNC")
	check(c.out.Flush())
	check(c.Close())
}

// memorySamples is the number of measurements taken while the element count doubles. Hash tables grow in steps, so
// the worst one is reported.
const memorySamples = 8

// maxBytesPerKey loads d into the implementation that s measures, and returns the highest memory use per item, in
// bytes. It samples the memory use at intervals while loading the second half of d.
func (w memoryWorkload) maxBytesPerKey(s memoryMeter, d data) (worst float64) {
	fill, weigh, end := s.open(d)
	defer end()
	n := d.count / 2
	filled := 0
	for part := range memorySamples + 1 {
		for ; filled < n+n*part/memorySamples; filled++ {
			fill(filled)
		}
		worst = math.Max(worst, float64(weigh())/float64(filled)*float64(w.per))
	}
	return worst
}

// shortString is the name of the workload of 16-byte strings.
const shortString = "string of 16 B"

// memoryWorkloads returns all memory workloads.
func memoryWorkloads() []memoryWorkload {
	const one = math.MaxInt // puts all elements in one key
	number := func(f float64) string { return strconv.FormatFloat(f, 'g', -1, 64) }
	return []memoryWorkload{
		{shortString, 1, 66, stringImpls(stringSteps),
			func(d data, i int) []string { return []string{"SET", d.keys.at(i), d.values.at(i)} }},
		{"string of 64 B", 1, 114, stringImpls(longStringSteps),
			func(d data, i int) []string { return []string{"SET", d.keys.at(i), d.long(i)} }},
		{"string of 16 B with a deadline", 1, 84, databaseWorkload().impls,
			func(d data, i int) []string { return []string{"SET", d.keys.at(i), d.values.at(i), "EX", "3600"} }},
		{"hash of 10 fields", 10, 595, hashImpls(10),
			func(d data, i int) []string {
				return []string{"HSET", d.collectionKey(i, 10), d.keys.at(i), d.values.at(i)}
			}},
		{"field of a large hash", 1, 60, hashImpls(one),
			func(d data, i int) []string { return []string{"HSET", "h", d.keys.at(i), d.values.at(i)} }},
		{"element of a large list", 1, 18, listImpls(one),
			func(d data, i int) []string { return []string{"RPUSH", "l", d.values.at(i)} }},
		{"member of a large set", 1, 36, setImpls(one),
			func(d data, i int) []string { return []string{"SADD", "s", d.keys.at(i)} }},
		{"member of a large sorted set", 1, 72, bigZSetWorkload().impls,
			func(d data, i int) []string { return []string{"ZADD", "z", number(zsetScore(i)), d.keys.at(i)} }},
		{"entry of a large stream, 2 fields", 1, 48, streamImpls(),
			func(d data, i int) []string {
				return []string{"XADD", "x", "*", "sensor", d.keys.at(i), "value", d.values.at(i)}
			}},
	}
}

// long returns a 64-byte value for element i.
func (d data) long(i int) string { return strings.Repeat(d.values.at(i), 64/textLen) }

func longStringSteps(m stringMap, d data) []step {
	return []step{{name: "set new", do: func(i int) { m.set(d.keys.at(i), d.long(i)) }}}
}

// meters returns a meter for each implementation, including the redis-server at address redis unless that is "". It
// omits the sharded map, which uses as much memory as a single map, and sync.Map, which uses more.
func (w memoryWorkload) meters(redis string) (list []memoryMeter) {
	for _, e := range w.impls {
		if e.name != manyMap && e.name != syncMap {
			list = append(list, onHeap(e))
		}
	}
	if w.name == shortString {
		list = append(list, inFastcache())
	}
	if redis != "" {
		list = append(list, inRedis(redis, w.command))
	}
	return list
}

// measure returns the memory use of every implementation.
func (w memoryWorkload) measure(d data, redis string) (all []sample) {
	for _, s := range w.meters(redis) {
		all = append(all, sample{"Memory", memoryKeys(w.name, s.name), d.count, []value{{w.maxBytesPerKey(s, d), "B/key"}}})
	}
	return all
}

func memoryKeys(name, peer string) []keyValue {
	return []keyValue{keyed("type", name), keyed("peer", peer)}
}

// memoryTable formats the memory results as a Markdown table.
func memoryTable(r results) string {
	var b strings.Builder
	peers := []string{reside, oneMap, xsyncV4, bunt, googleTree, fastcachePeer, redisPeer}
	b.WriteString("| Item (bytes) | " + strings.Join(peers, " | ") + " |\n|---|" + strings.Repeat("---|", len(peers)) + "\n")
	for _, w := range memoryWorkloads() {
		if len(r.pick("B/key", memoryKeys(w.name, reside)...)) == 0 { // added after the results were stored
			continue
		}
		b.WriteString("| " + label(w.name))
		for _, peer := range peers {
			b.WriteString(" | " + figure("%.0f", median(r.pick("B/key", memoryKeys(w.name, peer)...))))
		}
		b.WriteString(" |\n")
	}
	return b.String()
}

// figure formats v with format. It returns "" for NaN, which means not measured.
func figure(format string, v float64) string {
	if math.IsNaN(v) {
		return ""
	}
	return fmt.Sprintf(format, v)
}

// brief formats v with three significant digits, or as an integer if that would need an exponent.
func brief(v float64) string {
	if v >= 999.5 {
		return fmt.Sprintf("%.0f", v)
	}
	return figure("%.3g", v)
}

// overMemoryTarget returns a message for each workload in which Reside exceeds its memory target.
func overMemoryTarget(r results) (broken []string) {
	for _, w := range memoryWorkloads() {
		if most := median(r.pick("B/key", memoryKeys(w.name, reside)...)); most > w.target {
			broken = append(broken, fmt.Sprintf("%s: %.1f bytes, more than %.0f", w.name, most, w.target))
		}
	}
	return broken
}

// processPeak compares the peak memory under the named load.
func processPeak(r results, load string) comparison {
	return comparison{r, "MB", func(peer string) []keyValue { return memoryKeys(load, peer) }}
}

// processTable formats the peaks as a Markdown table.
func processTable(r results) string {
	var rows []tableRow
	for _, l := range peak.Loads() {
		rows = append(rows, tableRow{"Store " + l.Name, processPeak(r, l.Name)})
	}
	return comparisonTable(rows, redisPeer)
}
