package backend

import (
	"sync"
	"testing"
)

// Spread times b.N calls of op, which it divides among the given number of goroutines. op receives the index of its
// goroutine and the number of calls that the goroutine has made. An error fails the benchmark.
func Spread(b *testing.B, goroutines int, op func(g, i int) error) {
	b.ReportAllocs()
	b.ResetTimer()
	var wg sync.WaitGroup
	for g := range goroutines {
		wg.Go(func() {
			for i := range (b.N + g) / goroutines {
				if err := op(g, i); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
}
