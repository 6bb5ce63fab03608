package bench

import (
	"math"
	"slices"
	"strconv"
)

// measurement is what was measured of a contest: every turn of every entrant.
type measurement struct {
	workload workload
	steps    []string
	workers  int
	runs     [][]result // by entrant
}

// measure lets the entrants of a contest take turns.
func measure(c workload, t runConfig, turns int) measurement {
	m := measurement{workload: c, steps: c.steps(), workers: t.workers, runs: make([][]result, len(c.impls))}
	for range turns {
		for i, e := range c.impls {
			m.runs[i] = append(m.runs[i], runSteps(e, t))
		}
	}
	return m
}

// samples are the turns, one after the other, as benchmark results.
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

// keys name what was measured.
func (m measurement) keys(step int, peer string) []keyValue {
	return handleKeys(m.workload.name, m.steps[step], m.workers, peer)
}

func handleKeys(contest, step string, workers int, peer string) []keyValue {
	return []keyValue{keyed("type", contest), keyed("op", step), keyed("g", strconv.Itoa(workers)), keyed("peer", peer)}
}

// measurementsOf is what results tell of the contests.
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

// read finds the turns of an entrant in results.
func (m measurement) read(r results, entrant int) (turns []result) {
	for step := range m.steps {
		for turn, ns := range r.pick("ns/op", m.keys(step, m.workload.impls[entrant].name)...) {
			if turn == len(turns) {
				turns = append(turns, result{slices.Repeat([]float64{math.NaN()}, len(m.steps))})
			}
			turns[turn].ns[step] = ns
		}
	}
	return turns
}

// ns is the median time of an entrant for a step.
func (m measurement) ns(entrant, step int) float64 {
	return m.median(entrant, func(turn int) float64 { return m.runs[entrant][turn].ns[step] })
}

// ratio is the median, over the turns, of an entrant's time divided by Reside's,
// which is the first entrant.
func (m measurement) ratio(entrant, step int) float64 {
	return m.median(entrant, func(turn int) float64 {
		return m.runs[entrant][turn].ns[step] / m.runs[0][turn].ns[step]
	})
}

func (m measurement) median(entrant int, of func(turn int) float64) float64 {
	var all []float64
	for turn := range m.runs[entrant] {
		all = append(all, of(turn))
	}
	return median(all)
}

// median is NaN for no figures.
func median(all []float64) float64 {
	all = slices.Clone(all)
	slices.Sort(all)
	n := len(all)
	if n == 0 {
		return math.NaN()
	}
	return (all[(n-1)/2] + all[n/2]) / 2
}

// implIndex is the index of the entrant with a name, -1 if it does not take part.
func (m measurement) implIndex(name string) int {
	return slices.IndexFunc(m.workload.impls, func(e impl) bool { return e.name == name })
}
