package proto

import (
	"fmt"
	"io"
	"strings"
)

// The ways to say that there is no value.
const (
	Nil      = "$-1" + end // no string, in RESP2
	NilList  = "*-1" + end // no array, in RESP2
	NilResp3 = "_" + end   // either, in RESP3
)

const end = "\r\n"

func line(kind byte, v any) string { return fmt.Sprintf("%c%v%s", kind, v, end) }

func encoded[T any](values []T, encode func(T) string) (list []string) {
	for _, v := range values {
		list = append(list, encode(v))
	}
	return list
}

// Write sends a command.
func Write(w io.Writer, cmd []string) error {
	_, err := io.WriteString(w, Strings(cmd...))
	return err
}

// String is a bulk string.
func String(s string) string { return line('$', len(s)) + s + end }

// Inline is a status.
func Inline(s string) string { return line('+', s) }

// Error is an error reply.
func Error(s string) string { return line('-', s) }

// Int is an integer.
func Int(n int) string { return line(':', n) }

// Float is a number of RESP3.
func Float(n float64) string { return line(',', n) }

// Array is an array of values that are RESP already.
func Array(args ...string) string { return line('*', len(args)) + strings.Join(args, "") }

// Push is Array for a push.
func Push(args ...string) string { return ">" + Array(args...)[1:] }

// Set is Array for a set.
func Set(args ...string) string { return "~" + Array(args...)[1:] }

// Map is Array for a map, of keys and values in turn.
func Map(args ...string) string { return line('%', len(args)/2) + strings.Join(args, "") }

// Ints is an array of integers.
func Ints(args ...int) string { return Array(encoded(args, Int)...) }

// Strings is an array of bulk strings.
func Strings(args ...string) string { return Array(encoded(args, String)...) }

// StringSet is a set of bulk strings.
func StringSet(args ...string) string { return Set(encoded(args, String)...) }

// StringMap is a map of bulk strings.
func StringMap(args ...string) string { return Map(encoded(args, String)...) }
