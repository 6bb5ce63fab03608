//go:build unix

package server

import (
	"cmp"
	"fmt"
	"math"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"
	"time"
)

// growthTolerance is how many times faster than documented a cost may grow from n to 10n. It allows for a factor
// of log n, and for data that outgrows the processor's caches. One more power of n is a factor of 10.
const growthTolerance = 3

// BenchmarkGrowth measures the processor time of every command at n and 10n in each of its dimensions, and fails
// for those that grow faster than documented. Run it with -benchtime 1x. See the type dimension.
func BenchmarkGrowth(b *testing.B) {
	var tooFast []string
	for _, c := range growthCases() {
		name := fmt.Sprintf("%s/%s/%.60s", c.name, c.mode, c.line)
		b.Run(name, func(b *testing.B) {
			var small, large float64
			documented := math.Pow10(c.power)
			for b.Loop() {
				small, large = c.measure(b, documented*growthTolerance)
			}
			b.ReportMetric(small, "ns/op")
			b.ReportMetric(large/small, "growth")
			if large > small*documented*growthTolerance {
				tooFast = append(tooFast, fmt.Sprintf("%s: %.0f ns to %.0f ns, %.1f times instead of %.0f",
					name, small, large, large/small, documented))
			}
		})
	}
	if len(tooFast) > 0 {
		fmt.Printf("Faster growth than documented:\n%s\n", strings.Join(tooFast, "\n")) // b.Log would be truncated
		b.Fail()
	}
}

// measure returns the nanoseconds of one repetition at n and 10n. It measures again if their ratio exceeds limit,
// because load from other processes can only increase a time.
func (c growthCase) measure(b *testing.B, limit float64) (small, large float64) {
	n := cmp.Or(c.size, 3000)
	switch c.mode {
	case besideKeys:
		n = 1000
	case inOneMulti:
		n = 200
	}
	small, large = c.cost(b, n), c.cost(b, 10*n)
	for try := 0; try < 2 && large > small*limit; try++ {
		large = min(large, c.cost(b, 10*n))
	}
	return small, large
}

// cost returns the least processor time of one repetition in several rounds, in nanoseconds.
func (c growthCase) cost(b *testing.B, n int) float64 {
	r := c.start(b, n)
	defer r.close()
	r.check()
	runtime.GC()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	least, repetitions := math.Inf(1), 1
	for rounds := 0; rounds < 3; {
		input := r.input(repetitions)
		before := processorTime()
		r.send(input)
		r.awaitBlocked()
		spent := processorTime() - before
		serves := r.blocked > 0 && c.power > 0 // a second repetition would run before the clients block again
		if spent < time.Millisecond && !serves {
			repetitions *= 3
			continue
		}
		least = min(least, float64(spent)/float64(repetitions))
		rounds++
	}
	return least
}

// processorTime returns the time that all threads of the process have run for.
func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
