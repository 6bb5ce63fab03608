// Package metrics defines the metrics of stores, caches and queues. Package prommetrics exports them to Prometheus,
// and package otelmetrics to OpenTelemetry. A program compiles only the exporter that it imports.
//
// Nothing runs in the background: a [Source] is read when it is scraped. For advice on monitoring, see
// store/MONITORING.md in the repository.
package metrics

import (
	"errors"
	"fmt"
	"iter"
	"unicode/utf8"
)

// Metric describes one metric.
type Metric struct {
	Name string // dot-separated and without a unit suffix, such as "reside.memory.usage"
	Kind Kind   // Gauge or Counter
	Unit string // Bytes, Seconds, the counted item in braces such as "{key}", or "" for a value that is 0 or 1
	Help string // a one-sentence description
}

// Kind is the type of a metric.
type Kind uint8

// The kinds of metrics.
const (
	Gauge   Kind = iota // a value that can go up and down
	Counter             // a value that only increases
)

// Units, in the notation of OpenTelemetry.
const (
	Bytes   = "By" // sizes of memory, files and streams
	Seconds = "s"  // durations and Unix timestamps
)

// Source is a named store, cache or queue whose metrics can be read. Create one with [Store], [Cache] or [Queue].
type Source struct {
	label, name string
	isNil       bool
	groups      []metricGroup
}

// Label returns the label that identifies the source. The key is "store", "cache" or "queue", and the value is its
// name.
func (s Source) Label() (key, value string) { return s.label, s.name }

// Metrics returns all metrics that Read may yield.
func (s Source) Metrics() (all []Metric) {
	for _, p := range s.groups {
		all = append(all, p.metrics...)
	}
	return all
}

// Read yields each metric with its current value. It omits metrics that do not apply, such as the log metrics of an
// in-memory store.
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

// Check returns an error if the sources cannot be exported together. Each must come from Store, Cache or Queue
// with an argument that is not nil, and have a non-empty UTF-8 name that is unique among the sources of its type.
func Check(sources ...Source) error {
	seen := map[[2]string]bool{}
	for _, s := range sources {
		id := [2]string{s.label, s.name}
		switch {
		case s.label == "":
			return errors.New("metrics: source was not created by metrics.Store, metrics.Cache or metrics.Queue")
		case s.name == "" || !utf8.ValidString(s.name):
			return fmt.Errorf("metrics: invalid %s name %q: must be non-empty UTF-8", s.label, s.name)
		case s.isNil:
			return fmt.Errorf("metrics: the %s %q is nil", s.label, s.name)
		case seen[id]:
			return fmt.Errorf("metrics: two %ss are named %q", s.label, s.name)
		}
		seen[id] = true
	}
	return nil
}

// metricGroup is a set of metrics that are read together.
type metricGroup struct {
	metrics []Metric
	read    func() []float64 // returns nil if the metrics do not apply
}

// metricDef is a metric with the function that extracts its value from a status of type S.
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
