package packed

import "encoding/binary"

// A sequence that has tags also stores the offset of every 16th element, relative to its head, in 2 bytes. Locating an
// element then adds at most 15 lengths, without a loop whose end the processor would mispredict. The offsets are not
// maintained once the sequence is wide.
const (
	sampleInterval = 16
	maxSampled     = 256 // elements; the offset of a later one may not fit in 2 bytes
	samplesLen     = 2 * maxSampled / sampleInterval
)

// prefixMasks[n:n+16] selects the last n of 16 bytes, which are the first n of 16 lengths.
var prefixMasks = [2 * sampleInterval]byte{
	16: 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
}

// hasSample reports whether sampledOffset can locate element i.
func (s *Seq) hasSample(i int) bool { return s.perTag != 0 && !s.wide && i < min(s.Len(), maxSampled) }

// sampledOffset is like offset for an element for which hasSample is true. O(1).
func (s *Seq) sampledOffset(i int) int {
	mem := s.mem()
	sample := uint(i) % maxSampled / sampleInterval
	offset := binary.LittleEndian.Uint16((*[samplesLen]byte)(mem)[2*sample:])

	// After the last sample there may be fewer than 16 lengths. The masks clear the other bytes.
	lens := s.lensAfter(int(sample))
	masks := (*[sampleInterval]byte)(prefixMasks[uint(i)%sampleInterval:])
	first := binary.LittleEndian.Uint64(lens[:]) & binary.LittleEndian.Uint64(masks[:])
	second := binary.LittleEndian.Uint64(lens[8:]) & binary.LittleEndian.Uint64(masks[8:])
	return int(s.head) + int(offset) + sumWords(first, second)
}

// lensAfter returns the lengths of the 16 elements that begin at the given sample, in reverse order.
func (s *Seq) lensAfter(sample int) *[sampleInterval]byte {
	end := int(s.size-s.skip) - sample*sampleInterval
	return (*[sampleInterval]byte)(s.mem()[end-sampleInterval : end])
}

// sumWords returns the sum of the bytes of a and b, as sumBytes computes it.
func sumWords(a, b uint64) int {
	high := a>>8&lowBytes + b>>8&lowBytes
	return sumLanes(a+b, high)
}

// resample updates the stored offsets of the elements after first, up to and including last. s must have tags.
func (s *Seq) resample(first, last int) {
	if s.wide {
		return
	}
	samples := (*[samplesLen]byte)(s.mem())
	end := min(last, s.Len()-1, maxSampled-1) / sampleInterval
	for sample := first / sampleInterval; sample < end; sample++ {
		lens := s.lensAfter(sample)
		size := sumWords(binary.LittleEndian.Uint64(lens[:]), binary.LittleEndian.Uint64(lens[8:]))
		pair := (*[4]byte)(samples[2*sample:])
		binary.LittleEndian.PutUint16(pair[2:], binary.LittleEndian.Uint16(pair[:])+uint16(size))
	}
}
