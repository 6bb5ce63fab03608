// Package otelmetrics exports the metrics of stores, caches and queues to OpenTelemetry.
//
//	registration, err := otelmetrics.Register(otel.GetMeterProvider(), metrics.Store("sessions", s))
package otelmetrics

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/residedb/reside/store/metrics"
	"github.com/residedb/reside/store/metrics/internal/scrape"
)

// ScopeName is the instrumentation scope of the instruments.
const ScopeName = "github.com/residedb/reside/store/metrics/otelmetrics"

// Register creates observable instruments that read the sources at each collection, until the registration's
// Unregister is called. It returns an error if [metrics.Check] rejects the sources. It may be called again for
// sources with other names.
func Register(provider metric.MeterProvider, sources ...metrics.Source) (metric.Registration, error) {
	if provider == nil {
		return nil, errors.New("otelmetrics: the meter provider is nil")
	}
	if err := metrics.Check(sources...); err != nil {
		return nil, err
	}
	meter := provider.Meter(ScopeName)
	o := observer{slices.Clone(sources), map[metrics.Metric]metric.Float64Observable{}}
	var all []metric.Observable
	for _, s := range sources {
		for _, m := range s.Metrics() {
			if o.instruments[m] != nil {
				continue
			}
			i, err := instrument(meter, m)
			if err != nil {
				return nil, fmt.Errorf("otelmetrics: %s: %w", m.Name, err)
			}
			o.instruments[m] = i
			all = append(all, i)
		}
	}
	return meter.RegisterCallback(o.observe, all...)
}

func instrument(meter metric.Meter, m metrics.Metric) (metric.Float64Observable, error) {
	unit := metric.WithUnit(m.Unit)
	help := metric.WithDescription(m.Help)
	if m.Kind == metrics.Counter {
		return meter.Float64ObservableCounter(m.Name, unit, help)
	}
	return meter.Float64ObservableGauge(m.Name, unit, help)
}

type observer struct {
	sources     []metrics.Source
	instruments map[metrics.Metric]metric.Float64Observable
}

func (o observer) observe(ctx context.Context, to metric.Observer) error {
	for _, v := range scrape.Read(ctx, o.sources) {
		label := metric.WithAttributes(attribute.String(o.sources[v.Source].Label()))
		to.ObserveFloat64(o.instruments[v.Metric], v.Value, label)
	}
	return nil
}
