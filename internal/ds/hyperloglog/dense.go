package hyperloglog

import "encoding/binary"

const (
	width     = 6 // bits of a register
	denseSize = headerSize + Count*width/8
)

// pair are the byte in which a register begins and the one behind it, and where in them it
// begins. The last register has none behind it.
func (s Sketch) pair(register int) (at int, two uint16, shift int) {
	at, shift = headerSize+register*width/8, register*width%8
	two = uint16(s[at])
	if at+1 < len(s) {
		two |= uint16(s[at+1]) << 8
	}
	return at, two, shift
}

// densePatch are the bytes that change when a dense register becomes at least rank, and where
// they are; none if it is so already.
func (s Sketch) densePatch(register int, rank uint8, scratch *[2]byte) (at int, b []byte) {
	at, two, shift := s.pair(register)
	if uint8(two>>shift)&63 >= rank {
		return at, nil
	}
	binary.LittleEndian.PutUint16(scratch[:], two&^(63<<shift)|uint16(rank)<<shift)
	return at, scratch[:min(2, len(s)-at)]
}

func (s Sketch) set(register int, rank uint8) {
	var scratch [2]byte
	at, b := s.densePatch(register, rank, &scratch)
	copy(s[at:], b)
}

// DensePatch are the bytes of a dense sketch that change when an element is added, and where they
// are; none if it changes nothing.
func (s Sketch) DensePatch(element []byte, scratch *[2]byte) (at int, b []byte) {
	register, rank := registerFor(element)
	return s.densePatch(register, rank, scratch)
}

// spread takes 8 dense registers, 6 bytes, apart into a byte each.
func spread(b []byte) uint64 {
	w := uint64(binary.LittleEndian.Uint32(b)) | uint64(binary.LittleEndian.Uint16(b[4:]))<<32
	w = w&0x000000ffffff | w&0xffffff000000<<8
	w = w&0x00000fff00000fff | w&0x00fff00000fff000<<4
	return w&0x003f003f003f003f | w&0x0fc00fc00fc00fc0<<2
}

// gather is what spread takes apart.
func gather(w uint64) uint64 {
	w = w&0x003f003f003f003f | w&0x3f003f003f003f00>>2
	w = w&0x00000fff00000fff | w&0x0fff00000fff0000>>4
	return w&0x000000ffffff | w&0x00ffffff00000000>>8
}
