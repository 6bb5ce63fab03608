package aof

import (
	"fmt"
	"time"
)

// Options configures a Reader. The zero value is ready to use.
type Options struct {
	// Strict makes a truncated last file a *persist.CorruptionError (Redis: aof-load-truncated no). The default is
	// to ignore the incomplete tail.
	Strict bool
	// Until stops reading at the first timestamp annotation of a later second. It requires data written with
	// aof-timestamp-enabled. The preamble or base file is always read in full, whenever it was written (Redis:
	// redis-check-aof --truncate-to-timestamp). The default is to read to the end.
	Until time.Time
	// Skip skips data in the RDB preamble that package rdb does not support; see rdb.Options.Skip. The default is
	// to return an error.
	Skip bool
}

// Report summarizes the data read so far.
type Report struct {
	Files    []string // names of the files read or being read, in order
	Bytes    int64    // bytes read from all files
	Commands int64    // commands read, excluding MULTI, EXEC and the preamble
	// Time is the last timestamp annotation, in whole seconds, or the zero time if there was none.
	Time time.Time
	// Cut describes the ignored tail of the last file. It is nil if there was none.
	Cut *Cut
	// Stopped is the location at which Options.Until stopped the reading, or nil if it did not.
	Stopped *Place
}

// Place is a location in a file.
type Place struct {
	File   string // file name
	Offset int64  // byte offset from the start of the file
}

// Cut describes an incomplete tail of a file that the Reader ignored.
type Cut struct {
	Place
	Bytes int64  // length of the tail
	What  string // such as "an unfinished command"
}

// String returns the length, offset, file and description of the tail.
func (c *Cut) String() string {
	return fmt.Sprintf("%d bytes at offset %d of %s: %s", c.Bytes, c.Offset, c.File, c.What)
}

// Command is a command read from an AOF, with its location.
type Command struct {
	Place
	// Args holds the command name followed by its arguments. It is never empty.
	Args [][]byte
}
