// Package scrape reads the sources of an exporter.
package scrape

import (
	"context"

	"github.com/residedb/reside/store/metrics"
)

// A Value is the value of a metric of one source.
type Value struct {
	Source int // an index of the sources
	Metric metrics.Metric
	Value  float64
}

// Read returns the values of all sources. It reads queues concurrently, so that the timeouts of an unresponsive store
// do not add up. Once ctx is done, it omits the queues that it would have to wait for.
func Read(ctx context.Context, sources []metrics.Source) (all []Value) {
	results := make(chan []Value, len(sources))
	pending := 0
	for i, s := range sources {
		if kind, _ := s.Label(); kind == "queue" {
			pending++
			go func() { results <- appendValues(nil, i, s) }()
		} else {
			all = appendValues(all, i, s)
		}
	}
	for range pending {
		select {
		case values := <-results:
			all = append(all, values...)
		case <-ctx.Done():
			return all
		}
	}
	return all
}

func appendValues(values []Value, index int, s metrics.Source) []Value {
	for m, v := range s.Read() {
		values = append(values, Value{index, m, v})
	}
	return values
}
