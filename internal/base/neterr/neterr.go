// Package neterr identifies socket errors on all systems.
//
// On Windows, constants such as syscall.ECONNREFUSED are placeholders that no system call returns. Sockets fail with
// Winsock's codes instead, and errors.Is does not relate the two.
package neterr

import (
	"errors"
	"runtime"
	"slices"
	"syscall"
)

// Is reports whether err matches one of the targets, or on Windows an equivalent code.
func Is(err error, targets ...syscall.Errno) bool {
	matches := func(code syscall.Errno) bool { return errors.Is(err, code) }
	return slices.ContainsFunc(targets, func(target syscall.Errno) bool {
		return matches(target) || slices.ContainsFunc(equivalents(target), matches)
	})
}

// Simulate returns the error for a simulated socket. With errors.Is it matches both code and the code that a real
// socket would return.
func Simulate(code syscall.Errno) error {
	if equivalents(code) == nil {
		return code
	}
	return simulatedError{code}
}

type simulatedError struct{ syscall.Errno }

func (e simulatedError) Unwrap() []error { return []error{e.Errno, equivalents(e.Errno)[0]} }

// equivalents returns the codes that this system returns instead of code, with the most common one first.
func equivalents(code syscall.Errno) []syscall.Errno {
	if runtime.GOOS != "windows" {
		return nil
	}
	return windowsCodes[code]
}

var windowsCodes = map[syscall.Errno][]syscall.Errno{
	syscall.EBADF:           {10009},
	syscall.EINVAL:          {10022},
	syscall.ENOTSOCK:        {10038},
	syscall.EPROTONOSUPPORT: {10043},
	syscall.EAFNOSUPPORT:    {10047},
	syscall.EADDRINUSE:      {10048},
	syscall.EADDRNOTAVAIL:   {10049},
	syscall.EPIPE:           {10053, 10058}, // WSAECONNABORTED, WSAESHUTDOWN
	syscall.ECONNRESET:      {10054, 64},    // WSAECONNRESET, ERROR_NETNAME_DELETED
	syscall.ECONNREFUSED:    {10061, 1225},  // WSAECONNREFUSED, ERROR_CONNECTION_REFUSED
}
