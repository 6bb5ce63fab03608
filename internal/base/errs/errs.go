// Package errs defines the errors that packages store and types/cache both export. A cache without a store must not
// link the engine, which would otherwise define them.
package errs

import (
	"errors"
	"fmt"
)

// InvalidTTL is the text of ErrExpiry, without the prefix.
const InvalidTTL = "invalid TTL: it must be positive, and the expiration time must fit in int64 milliseconds"

// These errors are documented in package store.
var (
	ErrClosed   = errors.New("reside: the store is closed")
	ErrExpiry   = errors.New("reside: " + InvalidTTL)
	ErrGap      = errors.New("reside: events or messages were dropped")
	ErrInTx     = errors.New("reside: call inside a transaction would deadlock: use handle.In(tx), or tx instead of the store")
	ErrNoMemory = errors.New("reside: write rejected: the memory limit (MaxMemory, or a server's maxmemory) is reached and no key can be evicted; raise the limit, choose an eviction policy, split a large Update, or drain the queues and tables, which are never evicted")
	ErrOptions  = errors.New("reside: invalid or conflicting options")
)

// ErrOversized is the kind of ErrNoMemory that freeing memory does not cure: one value or script exceeds a limit.
var ErrOversized error = oversizedError{}

// An oversizedError matches ErrNoMemory without its text, whose remedies would not help.
type oversizedError struct{}

func (oversizedError) Error() string {
	return "reside: write rejected: it exceeds a memory limit on its own"
}
func (oversizedError) Unwrap() error { return ErrNoMemory }

// A GapError takes the place of events or messages that were dropped.
type GapError struct {
	Lost int64 // the number dropped for a slow subscriber; otherwise 0, because the number is unknown
}

// Error returns a message that says why events or messages were lost, and how many if that is known.
func (e *GapError) Error() string {
	if e.Lost == 0 {
		return "reside: events or messages may have been lost: the connection was interrupted or all data was replaced"
	}
	return fmt.Sprintf("reside: subscriber too slow: events or messages dropped: %d", e.Lost)
}

// Is reports whether target is ErrGap.
func (e *GapError) Is(target error) bool { return target == ErrGap }

// Reword returns an error that matches cause, but has only the given text.
func Reword(text string, cause error) error { return &rewordedError{text, cause} }

type rewordedError struct {
	text  string
	cause error
}

func (e *rewordedError) Error() string { return e.text }
func (e *rewordedError) Unwrap() error { return e.cause }
