//go:build darwin || dragonfly || freebsd || netbsd || openbsd

package server

import (
	"encoding/binary"
	"syscall"
)

// machineMemory is how many bytes the machine has. Of the number that the system gives, the
// last byte is missing if it is 0.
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
