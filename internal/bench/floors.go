package bench

import "fmt"

// minRatios returns the performance floors: the minimum ratio of a competing library's time to Reside's, indexed by
// workload, step and library. Each floor is about 80% of the lower of the CPU time ratios measured with 200,000 and
// with a million elements, so a violation indicates a regression.
//
// A floor below 1 means that Reside is slower. The documentation of packages engine (keys, readers), dict (hashes,
// sets), zset and list explains why, and which alternatives were tried. List ranges and pops have no floor against
// libraries that return their stored strings, because Reside copies them.
func minRatios() map[string]map[string]map[string]float64 {
	return map[string]map[string]map[string]float64{
		stringWorkload().name: {
			"get, hit":     {manyMap: 0.8},
			"get, miss":    {manyMap: 0.6},
			"set existing": {manyMap: 0.85},
		},
		liveWorkloads()[0].name: {
			"set new":       {otterV2: 1.2},
			"get, hit":      {otterV2: 0.9},
			"get, miss":     {otterV2: 1.1},
			"set existing":  {otterV2: 0.78},
			"set and evict": {otterV2: 0.72},
		},
		counterWorkload().name: {
			"incr": {manyMap: 0.68},
		},
		bigZSetWorkload().name: {
			"add new":       {oneMap: 1, googleTree: 1},
			"score":         {oneMap: 0.5, googleTree: 0.5},
			"rank":          {oneMap: 0.8},
			"10 by rank":    {oneMap: 0.85},
			"10 by score":   {oneMap: 0.68, googleTree: 0.68},
			"another score": {oneMap: 0.95, googleTree: 0.85},
		},
		oneListWorkload().name: {
			"push back":            {oneMap: 0.65},
			"range of 100, copied": {oneMap: 1.3},
			"pop front, copied":    {oneMap: 0.36},
		},
		oneHashWorkload().name: {
			"set new":      {manyMap: 1},
			"get":          {manyMap: 0.73},
			"set existing": {manyMap: 0.8},
		},
		oneSetWorkload().name: {
			"add new":       {manyMap: 0.75},
			"contains, yes": {manyMap: 0.7},
			"add again":     {manyMap: 0.7},
		},
	}
}

// floors returns a message for each step in which Reside is slower than buntdb or misses a floor in minRatios.
func floors(all []measurement) (broken []string) {
	for _, m := range all {
		for step, name := range m.steps {
			if i := m.implIndex(bunt); i >= 0 && m.ratio(i, step) < 1 {
				broken = append(broken, fmt.Sprintf("%s: %s by %d: buntdb takes %.2f times Reside's time", m.workload.name, name, m.workers, m.ratio(i, step)))
			}
			broken = append(broken, m.below(step, minRatios()[m.workload.name][name])...)
		}
	}
	return broken
}

// below checks one benchmark step against minRatio, which maps each competing library to the minimum ratio of its
// time to Reside's. It returns a message for each ratio that is too low.
func (m measurement) below(step int, minRatio map[string]float64) (broken []string) {
	for peer, times := range minRatio {
		if m.implIndex(peer) < 0 {
			continue
		}
		if r := m.ratio(m.implIndex(peer), step); r < times {
			broken = append(broken, fmt.Sprintf("%s: %s by %d: %s takes %.2f times Reside's time, not %.2f", m.workload.name, m.steps[step], m.workers, peer, r, times))
		}
	}
	return broken
}

// everydayFloors returns a message for each measured operation of everydayOps that misses its floor.
func everydayFloors(r results) (broken []string) {
	for _, op := range everydayOps() {
		if _, _, ratio := op.figures(r); ratio < op.floor {
			broken = append(broken, fmt.Sprintf("%s: %s takes %.2f times Reside's time, not %.2f", op.name, op.peer, ratio, op.floor))
		}
	}
	return broken
}

// longPauses returns a message for each measured case of pauseCases that exceeds its limit.
func longPauses(r results) (broken []string) {
	for _, c := range pauseCases() {
		if got := c.figure(r, c.unit); got > c.limit {
			broken = append(broken, fmt.Sprintf("%s: %s is %s, more than %g", c.name, c.unit, brief(got), c.limit))
		}
	}
	return broken
}
