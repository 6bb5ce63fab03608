package bench

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/test/oracle"
)

// The measured servers, in table order. The bare server has no store: one goroutine per connection reads commands
// and sends a fixed reply. It shows the upper bound for a server on the Go runtime.
const (
	redisServer  = iota
	valkeyServer // optional
	resideServer
	bareServer
	servers
)

// serverNames returns the peer name of each server, as used in benchmark names.
func serverNames() [servers]string {
	return [servers]string{redisServer: redisPeer, valkeyServer: valkey, resideServer: reside, bareServer: "bare"}
}

// valkey is the .ci/servers name of the Valkey version to compare with. It executes pipelined commands in batches.
const valkey = "valkey-8.1"

// server is a server process on the loopback interface. The port is 0 if the server is unavailable.
type server struct {
	port, pid int
}

// flush empties the server, so that a run does not see the data of the previous run.
func (s server) flush() error { return s.do([]string{"FLUSHALL"}) }

// do runs commands on a new connection and discards the replies.
func (s server) do(commands ...[]string) error {
	c, err := oracle.Dial(fmt.Sprint("127.0.0.1:", s.port), 2)
	if err != nil {
		return err
	}
	defer c.Close()
	for _, words := range commands {
		if _, err := c.Do(words...); err != nil {
			return err
		}
	}
	return nil
}

// serverComparison holds the redis-benchmark results of all servers.
type serverComparison struct {
	serverRun
	tests []string
	speed [servers]map[string][]float64 // requests per second, by test
	spent [servers]map[string][]float64 // CPU seconds per request
}

func newServerComparison(r serverRun, of []request) serverComparison {
	d := serverComparison{serverRun: r}
	for _, q := range of {
		d.tests = append(d.tests, q.name)
	}
	for i := range d.speed {
		d.speed[i] = map[string][]float64{}
		d.spent[i] = map[string][]float64{}
	}
	return d
}

// compareServers benchmarks each kind of request against each server the given number of times, alternating between
// the servers.
func compareServers(r serverRun, list [servers]server, of []request, times int) (serverComparison, error) {
	d := newServerComparison(r, of)
	for range times {
		for _, s := range list {
			if s.port == 0 {
				continue
			}
			if err := s.flush(); err != nil {
				return d, err
			}
		}
		for _, q := range of {
			for i, s := range list {
				if s.port == 0 {
					continue
				}
				speed, spent, err := r.measure(s, q)
				if err != nil {
					return d, fmt.Errorf("%s: %w", q.name, err)
				}
				d.speed[i][q.name] = append(d.speed[i][q.name], speed)
				d.spent[i][q.name] = append(d.spent[i][q.name], spent)
			}
		}
	}
	return d, nil
}

// samples returns all runs as benchmark results.
func (d serverComparison) samples() (all []sample) {
	for turn := range d.speed[resideServer][d.tests[0]] {
		for _, test := range d.tests {
			for i := range d.speed {
				if len(d.speed[i][test]) <= turn {
					continue
				}
				speed := d.speed[i][test][turn]
				all = append(all, sample{"Servers", d.keys(test, i), d.requests,
					[]value{{speed, "req/s"}, {d.spent[i][test][turn] * 1e9, "cpu-ns/op"}}})
			}
		}
	}
	return all
}

func (d serverComparison) keys(test string, i int) []keyValue {
	return []keyValue{keyed("test", test), keyed("pipeline", strconv.Itoa(d.pipeline)), keyed("peer", serverNames()[i])}
}

// serverComparisonsOf reconstructs the server comparisons from stored results, one per pipeline depth.
func serverComparisonsOf(r results) (all []serverComparison) {
	for _, pipeline := range r.distinct("pipeline") {
		n, _ := strconv.Atoi(pipeline)
		d := newServerComparison(serverRun{pipeline: n}, requests())
		for _, test := range d.tests {
			for i := range d.speed {
				d.speed[i][test] = r.pick("req/s", d.keys(test, i)...)
				for _, ns := range r.pick("cpu-ns/op", d.keys(test, i)...) {
					d.spent[i][test] = append(d.spent[i][test], ns/1e9)
				}
			}
		}
		all = append(all, d)
	}
	return all
}

// ratio returns Reside's median throughput divided by that of the server with the index other.
func (d serverComparison) ratio(test string, other int) float64 {
	return median(d.speed[resideServer][test]) / median(d.speed[other][test])
}

// Names of the tests that have a lower floor with pipelining.
const (
	lockScript          = "script: a lock is released, or else taken"
	slidingWindowScript = "script: sliding window"
)

// serverFloor returns Reside's minimum throughput in a test, as a fraction of redis-server's.
func (d serverComparison) serverFloor(test string) float64 {
	switch {
	case d.pipeline == 1:
		return 0.75
	case test == lockScript || test == slidingWindowScript:
		return 0.67
	}
	return 0.9
}

// bareFloor is the fraction of the bare server's throughput that is sufficient when Reside misses serverFloor.
const bareFloor = 0.9

// slow returns a message for each test in which Reside is too slow. Reside passes a test if it reaches either the
// fraction serverFloor of redis-server's throughput, or the fraction bareFloor of the no-op server's.
func (d serverComparison) slow() (broken []string) {
	for _, test := range d.tests {
		if ratio := d.ratio(test, redisServer); ratio < d.serverFloor(test) && d.ratio(test, bareServer) < bareFloor {
			broken = append(broken, fmt.Sprintf("%s, pipelines of %d: %.2f times redis-server's speed", test, d.pipeline, ratio))
		}
	}
	return broken
}

// serverTable formats comparisons as a Markdown table. It shows thousands of requests per second, Reside's speedup
// in parentheses, and the CPU time of Reside and redis-server.
func serverTable(duels []serverComparison) string {
	var b strings.Builder
	b.WriteString("| Command | Pipeline depth | Reside | redis-server | Valkey 8.1 | Reside CPU | redis-server CPU |\n" +
		"|---|---|---|---|---|---|---|\n")
	for _, d := range duels {
		for _, test := range d.tests {
			if len(d.speed[resideServer][test]) == 0 { // added after the results were stored
				continue
			}
			speed := func(i int) string { return inThousands(median(d.speed[i][test])) }
			cpu := func(i int) string { return figure("%.2f", median(d.spent[i][test])*1e6) }
			beside := func(i int) string { return speed(i) + figure(" (%.2f)", d.ratio(test, i)) }
			fmt.Fprintf(&b, "| %s | %d | %s | %s | %s | %s | %s |\n", label(test), d.pipeline, speed(resideServer),
				beside(redisServer), beside(valkeyServer), cpu(resideServer), cpu(redisServer))
		}
	}
	return b.String()
}

// inThousands formats v in thousands, with at least two significant digits.
func inThousands(v float64) string {
	if v < 9950 {
		return figure("%.2g", v/1000)
	}
	return figure("%.0f", v/1000)
}
