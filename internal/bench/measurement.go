package bench

import (
	"math"
	"slices"
	"strconv"
)

// measurement holds the timings of every run of every implementation of a workload.
type measurement struct {
	workload workload
	steps    []string
	workers  int
	runs     [][]result // indexed by implementation
}

// measure runs each implementation of the workload c the given number of times, alternating between the
// implementations.
func measure(c workload, t runConfig, times int) measurement {
	m := measurement{workload: c, steps: c.steps(), workers: t.workers, runs: make([][]result, len(c.impls))}
	for range times {
		for i, e := range c.impls {
			m.runs[i] = append(m.runs[i], runSteps(e, t))
		}
	}
	return m
}

// samples returns the timings as benchmark results for n elements, in run order.
func (m measurement) samples(n int) (all []sample) {
	for turn := range m.runs[0] {
		for i, e := range m.workload.impls {
			for step, ns := range m.runs[i][turn].ns {
				if !math.IsNaN(ns) {
					all = append(all, sample{"Handles", m.keys(step, e.name), n, []value{{ns, "ns/op"}}})
				}
			}
		}
	}
	return all
}

// keys returns the key=value parts of the benchmark name for the given step and the implementation named peer.
func (m measurement) keys(step int, peer string) []keyValue {
	return handleKeys(m.workload.name, m.steps[step], m.workers, peer)
}

func handleKeys(workload, step string, workers int, peer string) []keyValue {
	return []keyValue{keyed("type", workload), keyed("op", step), keyed("g", strconv.Itoa(workers)), keyed("peer", peer)}
}

// measurementsOf reconstructs the workload measurements from stored results.
func measurementsOf(r results) (all []measurement) {
	for _, c := range workloads() {
		for _, workers := range []int{1, 4} {
			m := measurement{workload: c, steps: c.steps(), workers: workers, runs: make([][]result, len(c.impls))}
			for i := range c.impls {
				m.runs[i] = m.read(r, i)
			}
			if len(m.runs[0]) > 0 {
				all = append(all, m)
			}
		}
	}
	return all
}

// read extracts the runs of one implementation from r.
func (m measurement) read(r results, implIdx int) (turns []result) {
	for step := range m.steps {
		for turn, ns := range r.pick("ns/op", m.keys(step, m.workload.impls[implIdx].name)...) {
			if turn == len(turns) {
				turns = append(turns, result{slices.Repeat([]float64{math.NaN()}, len(m.steps))})
			}
			turns[turn].ns[step] = ns
		}
	}
	return turns
}

// ns returns an implementation's median time for a step, in nanoseconds per element.
func (m measurement) ns(implIdx, step int) float64 {
	var all []float64
	for _, run := range m.runs[implIdx] {
		all = append(all, run.ns[step])
	}
	return median(all)
}

// ratio returns an implementation's median time divided by Reside's. Reside is implementation 0.
func (m measurement) ratio(implIdx, step int) float64 { return m.ns(implIdx, step) / m.ns(0, step) }

// median returns the median of all, or NaN if all is empty.
func median(all []float64) float64 {
	all = slices.Clone(all)
	slices.Sort(all)
	n := len(all)
	if n == 0 {
		return math.NaN()
	}
	return (all[(n-1)/2] + all[n/2]) / 2
}

// implIndex returns the index of the named implementation, or -1 if the workload does not include it.
func (m measurement) implIndex(name string) int {
	return slices.IndexFunc(m.workload.impls, func(e impl) bool { return e.name == name })
}
