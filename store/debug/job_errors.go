package debug

import (
	"strings"

	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

// This file describes the errors of jobs on a page that hides values.

// errorClass returns a fixed description of a job's error. It recognizes the errors that package queue itself records.
func errorClass(lastError string) string {
	for _, c := range [][2]string{
		{"lease expired", "The lease expired: the worker died or stalled."},
		{queue.ErrTimeout.Error(), "The attempt timed out."},
		{queue.ErrLeaseLost.Error(), "The worker could not renew its lease."},
		{"panic: ", "The handler panicked."},
		{types.ErrDecode.Error(), "The worker could not decode the job's value."},
	} {
		if strings.HasPrefix(lastError, c[0]) {
			return c[1]
		}
	}
	return "The handler returned an error."
}

// standardCauses are messages of the standard library that contain no data.
var standardCauses = []string{
	"connection refused", "connection reset by peer", "connection timed out", "broken pipe", "i/o timeout",
	"no such host", "no route to host", "network is unreachable", "TLS handshake timeout", "unexpected EOF", "EOF",
	"certificate signed by unknown authority", "context deadline exceeded", "context canceled",
	"Client.Timeout exceeded while awaiting headers", "no such file or directory", "permission denied",
	"no space left on device", "too many open files", "no rows in result set",
}

// publicCause returns the class of a job's last error, and its cause if that is a standard one.
func publicCause(lastError string) string {
	if lastError == "" {
		return ""
	}
	class := errorClass(lastError)
	line, _, _ := strings.Cut(lastError, "\n")
	for _, cause := range standardCauses {
		if strings.HasSuffix(strings.TrimSuffix(line, ")"), cause) {
			return class + " Cause: " + cause + "."
		}
	}
	return class
}
