package engine

import (
	"fmt"
	"testing"
)

// BenchmarkChurn measures the writes that leave free blocks behind, including their share of compaction.
func BenchmarkChurn(b *testing.B) {
	const keys = 500_000
	value := make([]byte, 256)
	all := make([]Key, keys)
	for i := range all {
		all[i] = KeyOf(padded(i*7919%keys, 12))
	}
	set := func(e *Engine, k Key, size int) {
		tx := e.BeginKey(k)
		_ = tx.PutString(k, value[:size], 0)
		tx.Commit()
	}
	run := func(name string, limit int64, op func(e *Engine, k Key, i int)) {
		b.Run(fmt.Sprintf("op=%s/limit=%d", name, limit), func(b *testing.B) {
			for range b.N {
				b.StopTimer()
				e := New(Options{})
				e.Configure(func(c *Config) { c.MaxMemory = limit })
				for i := range all {
					set(e, all[i*7919%keys], 16+i*31%200)
				}
				b.StartTimer()
				for i, k := range all {
					op(e, k, i)
				}
				e.Close()
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*keys), "ns/key")
		})
	}
	for _, limit := range []int64{0, 1 << 30} {
		run("set_mixed_sizes", limit, func(e *Engine, k Key, i int) { set(e, k, 16+i*37%200) })
		run("set_larger", limit, func(e *Engine, k Key, _ int) { set(e, k, 256) })
		run("delete", limit, func(e *Engine, k Key, _ int) { e.DeleteFast(b.Context(), &k) })
	}
}
