//go:build darwin || dragonfly || freebsd || netbsd || openbsd

package server

import (
	"encoding/binary"
	"syscall"
)

// machineMemory returns the size of physical memory in bytes, or 0 if it is unknown. syscall.Sysctl treats the
// binary number as a string and drops a trailing zero byte, so machineMemory pads it back to 8 bytes before
// decoding it.
func machineMemory() int64 {
	for _, name := range []string{"hw.memsize", "hw.physmem64", "hw.physmem"} {
		if text, err := syscall.Sysctl(name); err == nil && text != "" {
			var number [8]byte
			copy(number[:], text)
			return int64(binary.LittleEndian.Uint64(number[:]))
		}
	}
	return 0
}
