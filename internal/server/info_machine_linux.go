package server

import (
	"bytes"
	"os"
	"runtime"
	"strconv"
)

// machineMemory is how many bytes the machine has.
func machineMemory() int64 {
	text, _ := os.ReadFile("/proc/meminfo")
	_, rest, _ := bytes.Cut(text, []byte("MemTotal:"))
	return leadingInt(rest) << 10
}

// residentMemory is how many bytes of the process are in memory.
func residentMemory(*runtime.MemStats) int64 {
	text, _ := os.ReadFile("/proc/self/statm")
	_, rest, _ := bytes.Cut(text, []byte(" "))
	return leadingInt(rest) * int64(os.Getpagesize())
}

// leadingInt is the number that a text begins with.
func leadingInt(text []byte) int64 {
	if words := bytes.Fields(text); len(words) > 0 {
		n, _ := strconv.ParseInt(string(words[0]), 10, 64)
		return n
	}
	return 0
}
