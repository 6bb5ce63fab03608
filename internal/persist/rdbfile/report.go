package rdbfile

import (
	"errors"
	"fmt"
	"strings"
)

// Report summarizes the data read from or written to an RDB file. The fields are documented at rdb.Report.
type Report struct {
	Version     int
	Aux         map[string]string
	Keys        int64
	Expired     int64
	Empty       int64
	Left        int64
	Uses        int64
	Bytes       int64
	Libraries   int64
	Skipped     []Skipped
	SkippedMore int64
	Unchecked   bool
	Newer       bool
	MinVersion  int
}

// Skipped describes an unsupported item in an RDB file. The fields are documented at rdb.Skipped.
type Skipped struct {
	What   string
	DB     int
	Key    string
	Offset int64
	Module string
}

// maxSkipped is the maximum length of Report.Skipped and Report.Aux.
const maxSkipped = 1000

func (r *Report) skipped(s Skipped) {
	if len(r.Skipped) == maxSkipped {
		r.SkippedMore++
		return
	}
	r.Skipped = append(r.Skipped, s)
}

// ErrUnsupported matches every *UnsupportedError. Test for it with errors.Is.
var ErrUnsupported = errors.New("rdb: not supported by Reside")

// UnsupportedError describes data in an RDB file that this package does not support.
type UnsupportedError struct {
	File string // file name, or Options.Name
	Skipped
	CanSkip bool // setting Options.Skip would avoid the error
}

// Error returns a message with the file, offset, key and kind of unsupported data.
func (e *UnsupportedError) Error() string {
	var s strings.Builder
	fmt.Fprintf(&s, "rdb: %s has %s", e.File, e.What)
	if e.Module != "" {
		fmt.Fprintf(&s, " (%s)", e.Module)
	}
	fmt.Fprintf(&s, " at offset %d", e.Offset)
	if e.Key != "" {
		fmt.Fprintf(&s, ", the key %q of database %d", e.Key, e.DB)
	}
	s.WriteString(", which is not supported")
	if !e.CanSkip {
		s.WriteString(" and cannot be skipped")
	}
	return s.String()
}

// Is reports whether the target is ErrUnsupported.
func (e *UnsupportedError) Is(target error) bool { return target == ErrUnsupported }
