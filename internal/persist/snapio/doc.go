// Package snapio provides the I/O code shared by the snapshot formats. A Sink merges the writes of many goroutines
// into one stream. Files creates snapshot files atomically, giving each its final name only once it is complete and
// durable.
package snapio
