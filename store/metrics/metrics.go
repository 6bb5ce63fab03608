// Package metrics says what can be measured of stores and caches. Package prommetrics hands that to Prometheus,
// and package otelmetrics to OpenTelemetry; a program compiles only the one that it imports.
//
// Nothing runs in the background: a source is read when it is scraped.
package metrics

import (
	"errors"
	"fmt"
	"iter"
	"unicode/utf8"
)

// Metric describes a number.
type Metric struct {
	Name string // with dots and without its unit: "reside.memory.usage"
	Kind Kind   // how it changes
	Unit string // Bytes, Seconds, what is counted in braces, or "" for a state of 0 or 1
	Help string // a sentence for people
}

// Kind says how a metric changes.
type Kind uint8

// The kinds.
const (
	Gauge   Kind = iota // it goes up and down
	Counter             // it grows
)

// Units, as OpenTelemetry writes them.
const (
	Bytes   = "By" // of memory, files and streams
	Seconds = "s"  // also of times, since 1970
)

// Source is a store or a cache with a name. Store and Cache make one.
type Source struct {
	label, name string
	isNil       bool
	groups      []metricGroup
}

// Label tells the source from others: the key is "store" or "cache", the value its name.
func (s Source) Label() (key, value string) { return s.label, s.name }

// Metrics are all that Read may yield.
func (s Source) Metrics() (all []Metric) {
	for _, p := range s.groups {
		all = append(all, p.metrics...)
	}
	return all
}

// Read yields the values of now. It leaves out what does not apply, such as the log of a store in memory.
func (s Source) Read() iter.Seq2[Metric, float64] {
	return func(yield func(Metric, float64) bool) {
		for _, p := range s.groups {
			for i, v := range p.read() {
				if !yield(p.metrics[i], v) {
					return
				}
			}
		}
	}
}

// Check says why sources cannot be exported together.
func Check(sources ...Source) error {
	seen := map[[2]string]bool{}
	for _, s := range sources {
		id := [2]string{s.label, s.name}
		switch {
		case s.label == "":
			return errors.New("metrics: a source was not made by Store or Cache")
		case s.name == "" || !utf8.ValidString(s.name):
			return fmt.Errorf("metrics: a %s needs a name in UTF-8, and has %q", s.label, s.name)
		case s.isNil:
			return fmt.Errorf("metrics: the %s %q is nil", s.label, s.name)
		case seen[id]:
			return fmt.Errorf("metrics: two %ss are named %q", s.label, s.name)
		}
		seen[id] = true
	}
	return nil
}

// metricGroup is some metrics that are read together.
type metricGroup struct {
	metrics []Metric
	read    func() []float64 // nil where they do not apply
}

// metricDef is a metric, and where a status has it.
type metricDef[S any] struct {
	Metric
	value func(S) float64
}

func newGroup[S any](defs []metricDef[S], status func() (_ S, applies bool)) (p metricGroup) {
	for _, r := range defs {
		p.metrics = append(p.metrics, r.Metric)
	}
	p.read = func() (values []float64) {
		if s, ok := status(); ok {
			for _, r := range defs {
				values = append(values, r.value(s))
			}
		}
		return values
	}
	return p
}
