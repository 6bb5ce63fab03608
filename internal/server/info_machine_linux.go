package server

import (
	"bytes"
	"os"
	"runtime"
	"strconv"
)

// machineMemory returns the size of physical memory in bytes, or 0 if it is unknown.
func machineMemory() int64 {
	text, _ := os.ReadFile("/proc/meminfo")
	_, rest, _ := bytes.Cut(text, []byte("MemTotal:"))
	return leadingInt(rest) << 10
}

// residentMemory returns the resident set size of the process in bytes.
func residentMemory(*runtime.MemStats) int64 {
	text, _ := os.ReadFile("/proc/self/statm")
	_, rest, _ := bytes.Cut(text, []byte(" "))
	return leadingInt(rest) * int64(os.Getpagesize())
}

// leadingInt returns the first field of text as an integer, or 0 if it is not one.
func leadingInt(text []byte) int64 {
	if words := bytes.Fields(text); len(words) > 0 {
		n, _ := strconv.ParseInt(string(words[0]), 10, 64)
		return n
	}
	return 0
}
