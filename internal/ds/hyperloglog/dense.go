package hyperloglog

import "encoding/binary"

const (
	width     = 6 // bits per register
	denseSize = headerSize + Count*width/8
)

// pair returns the two bytes that contain a dense register, their offset in s, and the register's bit offset within
// them. For the last register, the second byte is 0.
func (s Sketch) pair(register int) (at int, two uint16, shift int) {
	at = headerSize + register*width/8
	shift = register * width % 8
	two = uint16(s[at])
	if at+1 < len(s) {
		two |= uint16(s[at+1]) << 8
	}
	return at, two, shift
}

// densePatch computes the write that sets a register of the dense sketch s to rank, without modifying s. It returns
// the offset and the bytes to write there. b aliases scratch, and is nil if the register is already at least rank.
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

// DensePatch computes the write that adds element to the dense sketch s, without modifying s. It returns the offset
// and the bytes to write there. b aliases scratch, and is nil if no register changes.
func (s Sketch) DensePatch(element []byte, scratch *[2]byte) (at int, b []byte) {
	register, rank := registerFor(element)
	return s.densePatch(register, rank, scratch)
}

// spread unpacks the eight 6-bit registers in b[:6] into one byte each.
func spread(b []byte) uint64 {
	w := uint64(binary.LittleEndian.Uint32(b)) | uint64(binary.LittleEndian.Uint16(b[4:]))<<32
	w = w&0x000000ffffff | w&0xffffff000000<<8
	w = w&0x00000fff00000fff | w&0x00fff00000fff000<<4
	return w&0x003f003f003f003f | w&0x0fc00fc00fc00fc0<<2
}

// gather packs eight one-byte registers into the low 48 bits. It is the inverse of spread.
func gather(w uint64) uint64 {
	w = w&0x003f003f003f003f | w&0x3f003f003f003f00>>2
	w = w&0x00000fff00000fff | w&0x0fff00000fff0000>>4
	return w&0x000000ffffff | w&0x00ffffff00000000>>8
}
