package bench

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"strconv"
	"strings"

	"golang.org/x/perf/benchfmt"
)

// sample is the result of one run, as one line of Go's benchmark format. Its name is a path of key=value parts,
// which benchstat can compare by.
type sample struct {
	bench  string
	keys   []keyValue
	ops    int // operations measured
	values []value
}

type keyValue struct{ key, value string }

// keyed returns the key=value part of a benchmark name.
func keyed(key, name string) keyValue { return keyValue{key, slug(name)} }

type value struct {
	of   float64
	unit string
}

// slug converts name to the form used in benchmark names.
func slug(name string) string {
	return strings.ToLower(strings.NewReplacer(" ", "_", ",", "", "/", "_").Replace(name))
}

// path joins keys into the name of a sub-benchmark.
func path(keys ...keyValue) string {
	parts := make([]string, len(keys))
	for i, k := range keys {
		parts[i] = k.key + "=" + k.value
	}
	return strings.Join(parts, "/")
}

func (s sample) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Benchmark%s/%s %d", s.bench, path(s.keys...), s.ops)
	for _, v := range s.values {
		fmt.Fprintf(&b, " %s %s", strconv.FormatFloat(v.of, 'g', 5, 64), v.unit)
	}
	return b.String()
}

// is reports whether the sample's name has the given keys and values.
func (s sample) is(keys ...keyValue) bool {
	for _, want := range keys {
		if s.key(want.key) != want.value {
			return false
		}
	}
	return true
}

func (s sample) key(key string) string {
	for _, k := range s.keys {
		if k.key == key {
			return k.value
		}
	}
	return ""
}

// value returns the sample's value for unit, or NaN if it has none.
func (s sample) value(unit string) float64 {
	for _, v := range s.values {
		if v.unit == unit {
			return v.of
		}
	}
	return math.NaN()
}

// results holds the samples of one measurement and their common configuration, such as date and machine.
type results struct {
	about   []keyValue
	samples []sample
}

func (r results) String() string {
	var b strings.Builder
	for _, k := range r.about {
		fmt.Fprintf(&b, "%s: %s\n", k.key, k.value)
	}
	b.WriteString("Unit req/s better=higher\nUnit op/s better=higher\n")
	for _, s := range r.samples {
		fmt.Fprintln(&b, s)
	}
	return b.String()
}

func (r results) config(key string) string {
	for _, k := range r.about {
		if k.key == key {
			return k.value
		}
	}
	return "?"
}

// pick finds the samples that match keys, and returns each one's measurement in the given unit, such as "ns/op".
// The results are in run order.
func (r results) pick(unit string, keys ...keyValue) (found []float64) {
	for _, s := range r.samples {
		if v := s.value(unit); s.is(keys...) && !math.IsNaN(v) {
			found = append(found, v)
		}
	}
	return found
}

// ratio returns the median of the samples that match keys, divided by the median of those that match base. It returns
// NaN if either was not measured.
func (r results) ratio(unit string, keys, base []keyValue) float64 {
	return median(r.pick(unit, keys...)) / median(r.pick(unit, base...))
}

// distinct returns the distinct values of key among the samples that match keys, in order of first appearance.
func (r results) distinct(key string, keys ...keyValue) (found []string) {
	seen := map[string]bool{}
	for _, s := range r.samples {
		if v := s.key(key); s.is(keys...) && !seen[v] {
			seen[v] = true
			found = append(found, v)
		}
	}
	return found
}

// readResults reads a file of benchmark results. A missing file yields empty results.
func readResults(name string) (r results, err error) {
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err != nil {
		return r, err
	}
	return parseResults(text, name)
}

func parseResults(text []byte, name string) (r results, err error) {
	reader := benchfmt.NewReader(bufio.NewReader(bytes.NewReader(text)), name)
	for reader.Scan() {
		switch rec := reader.Result().(type) {
		case *benchfmt.SyntaxError:
			return r, rec
		case *benchfmt.Result:
			if r.about == nil {
				for _, c := range rec.Config {
					r.about = append(r.about, keyValue{c.Key, string(c.Value)})
				}
			}
			r.samples = append(r.samples, sampleOf(rec))
		}
	}
	return r, reader.Err()
}

func sampleOf(rec *benchfmt.Result) sample {
	base, parts := rec.Name.Parts()
	s := sample{bench: string(base), ops: rec.Iters}
	for _, p := range parts {
		if key, v, ok := strings.Cut(strings.TrimPrefix(string(p), "/"), "="); ok {
			s.keys = append(s.keys, keyValue{key, v})
		}
	}
	for _, v := range rec.Values {
		if v.OrigUnit != "" { // benchfmt has converted nanoseconds to seconds
			v.Value = v.OrigValue
			v.Unit = v.OrigUnit
		}
		s.values = append(s.values, value{v.Value, v.Unit})
	}
	return s
}

// elements returns the element count of the first sample, or 0 if there are no samples.
func (r results) elements() int {
	if len(r.samples) == 0 {
		return 0
	}
	return r.samples[0].ops
}
