package bench

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/test/oracle"
)

// The servers that are measured, in the order of the table. The bare one has no
// store: a goroutine for each connection reads commands and answers all of them
// alike, which is what a server on Go's runtime can reach.
const (
	redisServer  = iota
	valkeyServer // which may be missing
	resideServer
	bareServer
	servers
)

// serverNames are the peers in the names of results.
func serverNames() [servers]string {
	return [servers]string{redisServer: redisPeer, valkeyServer: valkey, resideServer: reside, bareServer: "bare"}
}

// valkey is a later server of Redis's kind, which runs a pipeline's commands in batches, as
// .ci/servers names it.
const valkey = "valkey-8.1"

// server is a process that serves on loopback; port is 0 if there is none.
type server struct {
	port, pid int
}

// flush empties a server, so that no turn finds the lists of the one before.
func (s server) flush() error { return s.do([]string{"FLUSHALL"}) }

// do has commands done.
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

// serverComparison is what redis-benchmark found of the servers, which took turns.
type serverComparison struct {
	serverRun
	tests []string
	speed [servers]map[string][]float64 // requests a second, by test
	spent [servers]map[string][]float64 // seconds of processor time a request
}

func newServerComparison(r serverRun, of []request) serverComparison {
	d := serverComparison{serverRun: r}
	for _, q := range of {
		d.tests = append(d.tests, q.name)
	}
	for i := range d.speed {
		d.speed[i], d.spent[i] = map[string][]float64{}, map[string][]float64{}
	}
	return d
}

// compareServers lets the servers take turns at each test.
func compareServers(r serverRun, list [servers]server, of []request, turns int) (serverComparison, error) {
	d := newServerComparison(r, of)
	for range turns {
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

// samples are the turns as benchmark results.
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

// serverComparisonsOf is what results tell of the servers.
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

// ratio is the median, over the turns, of Reside's speed divided by another server's.
func (d serverComparison) ratio(test string, other int) float64 {
	var all []float64
	for turn, speed := range d.speed[other][test] {
		all = append(all, d.speed[resideServer][test][turn]/speed)
	}
	return median(all)
}

// serverFloor is what the server's speed must be at least, in that of redis-server.
func (d serverComparison) serverFloor() float64 {
	if d.pipeline == 1 {
		return 0.75
	}
	return 0.9
}

// bareFloor is what the server's speed must be at least, in that of the bare server,
// where the floor is out of reach for that one too.
const bareFloor = 0.9

// slow lists the tests in which the server is below its floor.
func (d serverComparison) slow() (broken []string) {
	for _, test := range d.tests {
		if ratio := d.ratio(test, redisServer); ratio < d.serverFloor() && d.ratio(test, bareServer) < bareFloor {
			broken = append(broken, fmt.Sprintf("%s, pipelines of %d: %.2f times redis-server's speed", test, d.pipeline, ratio))
		}
	}
	return broken
}

// serverTable lays out duels in Markdown: thousands of requests a second, and in
// brackets how many times as fast Reside is; then the servers' processor time.
func serverTable(duels []serverComparison) string {
	var b strings.Builder
	b.WriteString("| Command | Pipeline depth | Reside | redis-server | Valkey 8.1 | No-op server | Reside CPU | redis-server CPU | Valkey CPU | No-op CPU |\n" +
		"|---|---|---|---|---|---|---|---|---|---|\n")
	for _, d := range duels {
		for _, test := range d.tests {
			if len(d.speed[resideServer][test]) == 0 { // it is newer than the results
				continue
			}
			speed := func(i int) string { return figure("%.0f", median(d.speed[i][test])/1000) }
			cpu := func(i int) string { return figure("%.2f", median(d.spent[i][test])*1e6) }
			beside := func(i int) string { return speed(i) + figure(" (%.2f)", d.ratio(test, i)) }
			fmt.Fprintf(&b, "| %s | %d | %s | %s | %s | %s | %s | %s | %s | %s |\n", label(test), d.pipeline, speed(resideServer),
				beside(redisServer), beside(valkeyServer), beside(bareServer),
				cpu(resideServer), cpu(redisServer), cpu(valkeyServer), cpu(bareServer))
		}
	}
	return b.String()
}
