// Package prommetrics exports the metrics of stores, caches and queues to Prometheus.
//
//	prometheus.MustRegister(prommetrics.NewCollector(metrics.Store("sessions", s)))
package prommetrics

import (
	"context"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/residedb/reside/store/metrics"
	"github.com/residedb/reside/store/metrics/internal/scrape"
)

// NewCollector returns a collector that reads the sources at each scrape. A registry accepts several such
// collectors. Registration fails if a source's name is already registered, or if [metrics.Check] rejects the
// sources.
func NewCollector(sources ...metrics.Source) prometheus.Collector {
	if err := metrics.Check(sources...); err != nil {
		return prometheus.CollectorFunc(func(to chan<- prometheus.Metric) {
			to <- prometheus.NewInvalidMetric(prometheus.NewInvalidDesc(err), err)
		})
	}
	var c collector
	for _, s := range sources {
		key, value := s.Label()
		descs := map[metrics.Metric]*prometheus.Desc{}
		for _, m := range s.Metrics() {
			descs[m] = prometheus.NewDesc(nameOf(m), m.Help, nil, prometheus.Labels{key: value})
		}
		c.sources = append(c.sources, s)
		c.descs = append(c.descs, descs)
	}
	return &c
}

type collector struct {
	sources []metrics.Source
	descs   []map[metrics.Metric]*prometheus.Desc // parallel to sources
}

func (c collector) Describe(to chan<- *prometheus.Desc) {
	for _, descs := range c.descs {
		for _, d := range descs {
			to <- d
		}
	}
}

func (c collector) Collect(to chan<- prometheus.Metric) {
	for _, v := range scrape.Read(context.Background(), c.sources) {
		kind := prometheus.GaugeValue
		if v.Metric.Kind == metrics.Counter {
			kind = prometheus.CounterValue
		}
		to <- prometheus.MustNewConstMetric(c.descs[v.Source][v.Metric], kind, v.Value)
	}
}

// nameOf returns the name of m in the Prometheus convention, with underscores and with unit and _total suffixes.
func nameOf(m metrics.Metric) string {
	name := strings.ReplaceAll(m.Name, ".", "_")
	switch m.Unit {
	case metrics.Bytes:
		name += "_bytes"
	case metrics.Seconds:
		name += "_seconds"
	}
	if m.Kind == metrics.Counter {
		name += "_total"
	}
	return name
}
