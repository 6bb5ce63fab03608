package server

import (
	"fmt"
	"math"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/wire"
)

// A histogram counts durations of up to about a second. Each power of two is divided into 16 buckets, so the
// relative error is at most 1/16.
type histogram [histogramBuckets]atomic.Int64

const (
	unitBits         = 6 // the narrowest buckets are 64 ns wide
	subBucketBits    = 4
	longestBits      = 30 // longer durations are counted in the last bucket
	histogramBuckets = (longestBits - unitBits - subBucketBits + 1) << subBucketBits
)

// bucketOf returns the index of the bucket that counts d.
func bucketOf(d time.Duration) int {
	units := uint64(min(max(d, 0), 1<<longestBits-1)) >> unitBits
	shift := max(bits.Len64(units)-subBucketBits-1, 0)
	return shift<<subBucketBits + int(units>>shift)
}

// bucketEnd returns the shortest duration that is too long for bucket i.
func bucketEnd(i int) time.Duration {
	shift := max(i>>subBucketBits-1, 0)
	return time.Duration(i-shift<<subBucketBits+1) << (shift + unitBits)
}

// cumulative returns, for each bucket, the number of durations in that bucket and the preceding ones.
func (h *histogram) cumulative() (sums [histogramBuckets]int64) {
	var total int64
	for i := range h {
		total += h[i].Load()
		sums[i] = total
	}
	return sums
}

// record counts n calls that took d each. The histogram is allocated on first use.
func (s *commandStats) record(d time.Duration, n int64) {
	h := s.histogram.Load()
	for ; h == nil; h = s.histogram.Load() {
		s.histogram.CompareAndSwap(nil, new(histogram))
	}
	h[bucketOf(d)].Add(n)
}

// percentile returns the duration within which p percent of the calls completed.
func percentile(sums *[histogramBuckets]int64, p float64) time.Duration {
	total := sums[len(sums)-1]
	i, _ := slices.BinarySearch(sums[:], min(max(int64(math.Round(p/100*float64(total))), 1), total))
	return bucketEnd(i) - 1
}

// infoLatencyStats writes the Latencystats section of INFO.
func infoLatencyStats(r *report) {
	s := r.conn.srv
	set := s.settings.Load()
	if !set.histograms || set.percentiles == "" {
		return
	}
	for i, cmd := range s.table.All() {
		h := s.stats.commands[i].histogram.Load()
		if h == nil {
			continue
		}
		sums := h.cumulative()
		fields := strings.Fields(set.percentiles)
		for j, text := range fields {
			p, _ := strconv.ParseFloat(text, 64)
			fields[j] = fmt.Sprintf("p%s=%.3f", text, float64(percentile(&sums, p))/1000)
		}
		r.line("latency_percentiles_usec_"+cmd.Meta().Name, strings.Join(fields, ","))
	}
}

// latencyNames holds the optional names that select the commands or events of a LATENCY subcommand.
type latencyNames struct {
	has   bool
	names [][]byte
}

func (a *latencyNames) walk(w *arg.Walker, name string) {
	if w.Maybe(&a.has) {
		w.List(name, &a.names)
	}
}

// latencyHistogram implements LATENCY HISTOGRAM. The name of a container command stands for its subcommands too.
func (c *conn) latencyHistogram(a latencyNames) (replyFunc, error) {
	c.counter.flush()
	wanted := map[*command.Named]bool{}
	for _, name := range a.names {
		if cmd := c.srv.table.Find(lower(name)); cmd != nil {
			wanted[cmd] = true
			for _, sub := range cmd.Subs {
				wanted[sub] = true
			}
		}
	}
	var names []string
	var histograms []*histogram
	for i, cmd := range c.srv.table.All() {
		if h := c.srv.stats.commands[i].histogram.Load(); h != nil && (!a.has || wanted[cmd]) {
			names = append(names, cmd.Meta().Name)
			histograms = append(histograms, h)
		}
	}
	return func(w *wire.Writer) {
		w.Map(len(names))
		for i, name := range names {
			w.BulkString(name)
			histograms[i].put(w)
		}
	}, nil
}

// put writes the number of calls and their cumulative distribution. The bounds double from one microsecond, and
// have the values that Redis reports, so that dashboards can combine the histograms of both servers.
func (h *histogram) put(w *wire.Writer) {
	sums := h.cumulative()
	var pairs []int64
	var previous int64
	for bound := time.Duration(1024); bound <= 1<<longestBits; bound *= 2 {
		if n := sums[bucketOf(bound-1)]; n > previous {
			pairs = append(pairs, (bound + bound/128 - 1).Microseconds(), n)
			previous = n
		}
	}
	w.Map(2)
	w.BulkString("calls")
	w.Int(previous)
	w.BulkString("histogram_usec")
	w.Map(len(pairs) / 2)
	for _, n := range pairs {
		w.Int(n)
	}
}
