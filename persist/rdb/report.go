package rdb

import "github.com/residedb/reside/internal/persist/rdbfile"

// Report summarizes the data read from or written to an RDB file.
type Report struct {
	Version int               // format version
	Aux     map[string]string // aux fields, such as "redis-ver"
	Keys    int64             // keys read or written
	Expired int64             // keys omitted because they had expired
	Empty   int64             // empty collections omitted, as Redis also does
	Left    int64             // keys excluded by Options.Keep
	Uses    int64             // LRU idle times and LFU counters discarded
	Bytes   int64             // bytes read or written so far
	// Libraries is the number of function libraries read.
	Libraries int64
	// Skipped lists the first 1000 unsupported items that were skipped, in file order. SkippedMore counts the rest.
	// A Writer lists the streams whose idempotent IDs do not fit in Options.Version.
	Skipped     []Skipped
	SkippedMore int64
	// Unchecked is true if the file has no checksum, because it was written with rdbchecksum no or is older than
	// version 5. Corruption may then have gone undetected.
	Unchecked bool
	// Newer is true if Version is later than the newest version that this package knows. Such a file is read as long
	// as it contains only known types and opcodes, but the caller should warn that Reside has not been tested with it.
	Newer bool
	// MinVersion is set by a Writer to the oldest format version that has all the encodings in the file. It exceeds
	// Version if the file holds streams that older servers cannot load; see Options.Version.
	MinVersion int
}

// Skipped describes an unsupported item in an RDB file.
type Skipped struct {
	What   string // such as "a value of a module"
	DB     int    // database number
	Key    string // "" if the item is not a key
	Offset int64  // byte offset of the item
	Module string // for module data, the name of its type, such as "vectorset"
}

// convertReport returns the public form of r.
func convertReport(r rdbfile.Report) Report {
	var skipped []Skipped
	for _, s := range r.Skipped {
		skipped = append(skipped, Skipped(s))
	}
	return Report{
		Version:     r.Version,
		Aux:         r.Aux,
		Keys:        r.Keys,
		Expired:     r.Expired,
		Empty:       r.Empty,
		Left:        r.Left,
		Uses:        r.Uses,
		Bytes:       r.Bytes,
		Libraries:   r.Libraries,
		Skipped:     skipped,
		SkippedMore: r.SkippedMore,
		Unchecked:   r.Unchecked,
		Newer:       r.Newer,
		MinVersion:  r.MinVersion,
	}
}
