package bench

import (
	"bytes"
	"fmt"
	"image/color"
	"math"
	"slices"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// bars is a grouped bar chart with one bar per peer in each group.
type bars struct {
	title, axis string
	groups      []string // from the top down
	peers       []string
	lengths     [][]float64 // by peer and group; NaN where nothing was measured
}

// theme is the color scheme of the page that shows a plot.
type theme string

// GitHub's two themes.
const (
	light theme = "light"
	dark  theme = "dark"
)

// foreground returns the theme's color for text and lines.
func (g theme) foreground() color.Color {
	if g == dark {
		return color.RGBA{0xc9, 0xd1, 0xd9, 0xff}
	}
	return color.RGBA{0x24, 0x29, 0x2f, 0xff}
}

// peerColor returns the color of a peer's bars. The colors are chosen to be visible in both themes and
// distinguishable by color-blind readers.
func peerColor(peer string) color.Color {
	return map[string]color.Color{
		reside:    color.RGBA{0xe6, 0x5c, 0x00, 0xff},
		oneMap:    color.RGBA{0x4c, 0x9a, 0xd6, 0xff},
		manyMap:   color.RGBA{0x1f, 0x6f, 0xb4, 0xff},
		xsyncV4:   color.RGBA{0x2c, 0xa0, 0x6c, 0xff},
		bunt:      color.RGBA{0x9a, 0x7a, 0xc8, 0xff},
		redisPeer: color.RGBA{0xb0, 0x3a, 0x48, 0xff},

		noCopy(oneMap):  color.RGBA{0xa6, 0xcd, 0xeb, 0xff},
		noCopy(manyMap): color.RGBA{0x7d, 0x8f, 0xa3, 0xff},
		noCopy(xsyncV4): color.RGBA{0x95, 0xd0, 0xb5, 0xff},
	}[peer]
}

// throughputBars returns a chart of throughput in millions of operations per second.
func throughputBars(r results) bars {
	b := bars{
		title: fmt.Sprintf("Operations on %d elements, by 4 goroutines", r.elements()),
		axis:  "million operations per second",
		peers: []string{reside, oneMap, noCopy(oneMap), manyMap, noCopy(manyMap), xsyncV4, noCopy(xsyncV4), bunt},
	}
	b.peers = slices.DeleteFunc(b.peers, func(peer string) bool { return r.pick(wallUnit, keyed("peer", peer)) == nil })
	shown := [][3]string{
		{"get", "string", "get, hit"}, {"get, miss", "string", "get, miss"}, {"set", "string", "set existing"}, {"incr", "counter", "incr"},
		{"hash of 1000: get", "hash of 1000", "get"}, {"hash of 1000: set", "hash of 1000", "set existing"},
		{"hash of 10: get", "hash of 10", "get"}, {"list: push", "list of 1000", "push back"},
		{"set: contains", "set of 1000", "contains, yes"}, {"zset: add", "zset of 10000", "add new"},
		{"zset: score", "zset of 10000", "score"}, {"zset: rank", "zset of 10000", "rank"},
	}
	for _, s := range shown {
		b.groups = append(b.groups, s[0])
	}
	for _, peer := range b.peers {
		var lengths []float64
		for _, s := range shown {
			lengths = append(lengths, 1000/median(r.pick("ns/op", handleKeys(s[1], s[2], 4, peer)...)))
		}
		b.lengths = append(b.lengths, lengths)
	}
	return b
}

// memoryBars returns a chart of bytes per key.
func memoryBars(r results) bars {
	b := bars{title: "Memory, keys of 16 bytes", axis: "bytes", peers: []string{reside, oneMap, xsyncV4, redisPeer}}
	var all []memoryWorkload
	for _, w := range memoryWorkloads() {
		if w.per == 1 { // larger items would not fit the scale
			all = append(all, w)
			b.groups = append(b.groups, label(w.name))
		}
	}
	for _, peer := range b.peers {
		var lengths []float64
		for _, w := range all {
			lengths = append(lengths, median(r.pick("B/key", memoryKeys(w.name, peer)...)))
		}
		b.lengths = append(b.lengths, lengths)
	}
	return b
}

// The sizes of a plot.
const (
	plotWidth  = 7.5 * vg.Inch
	barWidth   = vg.Length(5)
	groupSpace = vg.Length(7)
	plotFrame  = vg.Length(90)
	plotMargin = vg.Length(8)
)

// fontFamily is the font declaration in the SVG. Arial has the same metrics and is added as a fallback.
const fontFamily = "font-family:Liberation Sans"

// draw renders the chart as SVG for the given color theme.
func (b bars) draw(on theme) ([]byte, error) {
	p, height, err := b.plot(on)
	if err != nil {
		return nil, err
	}
	canvas, err := draw.NewFormattedCanvas(plotWidth, height, "svg")
	if err != nil {
		return nil, err
	}
	p.Draw(draw.Crop(draw.New(canvas), plotMargin, -plotMargin, plotMargin, -plotMargin))
	var svg bytes.Buffer
	_, err = canvas.WriteTo(&svg)
	return bytes.ReplaceAll(svg.Bytes(), []byte(fontFamily), []byte(fontFamily+",Arial,sans-serif")), err
}

// plot lays out the chart and returns it with its height.
func (b bars) plot(on theme) (p *plot.Plot, height vg.Length, err error) {
	p = plot.New()
	b.style(p, on.foreground())
	for i, peer := range b.peers {
		chart, err := plotter.NewBarChart(upward(b.lengths[i]), barWidth)
		if err != nil {
			return nil, 0, err
		}
		chart.Horizontal = true
		chart.Color = peerColor(peer)
		chart.LineStyle.Width = 0
		chart.Offset = barWidth * (vg.Length(len(b.peers)-1)/2 - vg.Length(i))
		p.Add(chart)
		p.Legend.Add(peer, chart)
	}
	names := slices.Clone(b.groups)
	slices.Reverse(names)
	p.NominalY(names...)
	p.X.Min, p.X.Max = 0, p.X.Max*1.05
	group := barWidth*vg.Length(len(b.peers)) + groupSpace
	return p, group*vg.Length(len(b.groups)) + plotFrame, nil
}

// style sets the labels, fonts and colors of p. The background is transparent.
func (b bars) style(p *plot.Plot, ink color.Color) {
	p.BackgroundColor = nil
	p.Title.Text = b.title
	p.X.Label.Text = b.axis
	p.Title.Padding = vg.Points(6)
	p.Legend.Padding = vg.Points(2)
	texts := []*text.Style{&p.Title.TextStyle, &p.X.Label.TextStyle, &p.X.Tick.Label, &p.Y.Tick.Label, &p.Legend.TextStyle}
	for _, t := range texts {
		t.Color = ink
		t.Font = font.Font{Typeface: "Liberation", Variant: "Sans", Size: 10}
	}
	p.Title.TextStyle.Font.Size = 13
	for _, a := range []*plot.Axis{&p.X, &p.Y} {
		a.Color = ink
		a.Tick.Color = ink
	}
}

// upward returns lengths in reverse order, because gonum/plot draws bars from the bottom up. NaN becomes 0.
func upward(lengths []float64) plotter.Values {
	all := make(plotter.Values, len(lengths))
	for i, v := range lengths {
		if !math.IsNaN(v) {
			all[len(all)-1-i] = v
		}
	}
	return all
}
