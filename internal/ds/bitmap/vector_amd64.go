//go:build !purego

package bitmap

// The functions in this file process the longest prefix of their input that is a multiple of step bytes, and return
// its length.

const (
	step = 64
	// maxCountBytes is the maximum number of bytes counted in one assembly call, which the runtime cannot preempt.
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
	done = min(len(dst), len(src)) &^ (step - 1)
	if !avx2 || done == 0 {
		return 0
	}
	op(&dst[0], &src[0], done)
	return done
}

// hasAVX2 reports whether the processor supports AVX2 and the operating system saves the YMM registers.
func hasAVX2() bool

//go:noescape
func countAVX2(b *byte, n int) int64

//go:noescape
func andAVX2(dst, src *byte, n int)

//go:noescape
func orAVX2(dst, src *byte, n int)
