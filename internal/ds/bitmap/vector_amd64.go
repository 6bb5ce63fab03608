//go:build !purego

package bitmap

// The functions of this file do the whole steps at the beginning of a string, and tell how many
// bytes those are.

const (
	step = 64
	// maxCountBytes is how many bytes are counted in one call, which the runtime cannot interrupt.
	maxCountBytes = 256 << 10
)

var avx2 = hasAVX2()

func countVectors(b []byte) (ones int64, done int) {
	for avx2 && len(b)-done >= step {
		n := min(len(b)-done, maxCountBytes) &^ (step - 1)
		ones += countAVX2(&b[done], n)
		done += n
	}
	return ones, done
}

func andVectors(dst, src []byte) (done int) { return combine(andAVX2, dst, src) }
func orVectors(dst, src []byte) (done int)  { return combine(orAVX2, dst, src) }

func combine(op func(dst, src *byte, n int), dst, src []byte) (done int) {
	if done = min(len(dst), len(src)) &^ (step - 1); !avx2 || done == 0 {
		return 0
	}
	op(&dst[0], &src[0], done)
	return done
}

// hasAVX2 reports whether the processor has the instructions, and the system keeps their registers.
func hasAVX2() bool

//go:noescape
func countAVX2(b *byte, n int) int64

//go:noescape
func andAVX2(dst, src *byte, n int)

//go:noescape
func orAVX2(dst, src *byte, n int)
