package debug

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// The size of a plot in SVG units. The style sheet stretches it.
const plotWidth, plotHeight = 600, 100

// maxPlotPoints limits the points of a line. Adjacent points of a longer history are merged.
const maxPlotPoints = 150

type plot struct {
	Title  string
	Ticks  [3]string // the labels of the vertical axis, from the top
	Window string    // the time that the horizontal axis spans
	Lines  []line
}

type line struct {
	Label, Last string
	Path, Area  string // SVG path data
}

// A series defines a line. value returns NaN where the line has a gap.
type series struct {
	label string
	value func(point) float64
}

// plots returns the plots of the points. limit is the store's memory limit, or 0.
func plots(points []point, limit int64) []plot {
	points = merge(points)
	rate := func(label string, n func(point) int64) series {
		return series{label, func(p point) float64 { return float64(n(p)) / p.length.Seconds() }}
	}
	memory := []series{{"used", func(p point) float64 { return float64(p.memory) }}}
	if limit > 0 {
		memory = append(memory, series{"limit", func(point) float64 { return float64(limit) }})
	}
	return []plot{
		newPlot("Calls per second", points, decimalTop, formatRate,
			rate("typed", func(p point) int64 { return p.typed }),
			rate("RESP", func(p point) int64 { return p.resp })),
		newPlot("Hit ratio", points, func(float64) float64 { return 100 }, formatPercent,
			series{"reads", func(p point) float64 { return 100 * float64(p.hits) / float64(p.hits+p.misses) }}),
		newPlot("Memory", points, binaryTop, func(x float64) string { return formatBytes(int64(x)) }, memory...),
		newPlot("Evictions and expiries per second", points, decimalTop, formatRate,
			rate("expired", func(p point) int64 { return p.expired }),
			rate("evicted", func(p point) int64 { return p.evicted })),
	}
}

// merge combines adjacent points, so that at most maxPlotPoints remain.
func merge(points []point) (merged []point) {
	n := (len(points) + maxPlotPoints - 1) / maxPlotPoints
	for i, p := range points {
		if i%n == 0 {
			merged = append(merged, p)
			continue
		}
		m := &merged[len(merged)-1]
		*m = point{
			end: p.end, length: m.length + p.length, typed: m.typed + p.typed, resp: m.resp + p.resp,
			hits: m.hits + p.hits, misses: m.misses + p.misses,
			evicted: m.evicted + p.evicted, expired: m.expired + p.expired, memory: p.memory,
		}
	}
	return merged
}

// newPlot draws the series. roundUp returns the top of the vertical axis for the highest value.
func newPlot(title string, points []point, roundUp func(float64) float64, format func(float64) string,
	all ...series,
) plot {
	window := time.Minute
	highest := 0.0
	for _, p := range points {
		window = max(window, points[len(points)-1].end.Sub(p.end)+p.length)
		for _, s := range all {
			if v := s.value(p); v > highest {
				highest = v
			}
		}
	}
	top := roundUp(highest)
	pl := plot{Title: title, Ticks: [3]string{format(top), format(top / 2), "0"}}
	pl.Window = strings.TrimSuffix(formatDuration(window.Round(time.Second)), " 0 s")
	for _, s := range all {
		l := s.draw(points, window, top)
		if n := len(points); n > 0 && !math.IsNaN(s.value(points[n-1])) {
			l.Last = format(s.value(points[n-1]))
		}
		pl.Lines = append(pl.Lines, l)
	}
	return pl
}

// draw returns the line of s, whose last point is at the right edge.
func (s series) draw(points []point, window time.Duration, top float64) line {
	var path, area strings.Builder
	for i, p := range points {
		v := s.value(p)
		if math.IsNaN(v) {
			continue
		}
		x := plotWidth * (1 - float64(points[len(points)-1].end.Sub(p.end))/float64(window))
		xy := fmt.Sprintf("%.1f %.1f", x, plotHeight*(1-v/top))
		if i == 0 || math.IsNaN(s.value(points[i-1])) {
			path.WriteString("M" + xy) // followed by a segment of length 0, so that a single point is visible
			fmt.Fprintf(&area, "M%.1f %d", x, plotHeight)
		}
		path.WriteString("L" + xy)
		area.WriteString("L" + xy)
		if i == len(points)-1 || math.IsNaN(s.value(points[i+1])) {
			fmt.Fprintf(&area, "V%dZ", plotHeight)
		}
	}
	return line{Label: s.label, Last: "–", Path: path.String(), Area: area.String()}
}

// decimalTop returns a round number that is at least x, and whose half is round too.
func decimalTop(x float64) float64 {
	x = max(x, 2)
	unit := 1.0
	for x/unit >= 10 {
		unit *= 10
	}
	if x <= 4*unit {
		return math.Ceil(x/unit) * unit
	}
	return 2 * math.Ceil(x/unit/2) * unit
}

// binaryTop is like decimalTop for a number of bytes.
func binaryTop(x float64) float64 {
	unit := 1.0
	for x > 1000*unit {
		unit *= 1024
	}
	return decimalTop(x/unit) * unit
}
