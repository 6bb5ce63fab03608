package rdb

import "github.com/residedb/reside/internal/persist/rdbfile"

// Options configures a Reader or Writer. The zero value is ready to use.
type Options struct {
	// Name identifies the stream in error messages. A Directory uses the file name instead. The default is
	// "stream".
	Name string
	// Keep reports whether a key should be read or written. It must not retain key. Excluded keys are counted in
	// Report.Left. An excluded key may have an unsupported type; the String method of its kind then returns
	// "unsupported". If Keep is set, function libraries and module data that belongs to no key are omitted. The
	// default is to include all keys.
	Keep func(db int, key []byte, kind Kind) bool

	// Now makes a Reader omit the keys that expired before this time, in Unix milliseconds. The default, 0, omits
	// none.
	Now int64
	// Skip makes a Reader skip unsupported data whose end can be found, such as arrays and module values, and
	// list it in the Report. The default is to return an *UnsupportedError.
	Skip bool

	// Version is the format version that a Writer produces, from 9 to 14. Version 13 (Redis 8.6) gives the stream
	// entries that XNACK has released to the consumer "reside:nacked". Versions 11 and 12 also omit idempotent IDs,
	// and version 10 (Redis 7.0) the active time of consumers. Version 9 also omits the entries-added count of
	// streams, and function libraries.
	//
	// The default is version 9, which Redis 5 and later load, or version 12 (Redis 7.4) if any hash has field TTLs.
	// With the default, however, streams are encoded for Redis 7.0 and later, streams with consumers for 7.2, those
	// with idempotent IDs for 8.6, and those with released entries for 8.8. A Writer corrects the counters of a
	// stream that Redis would reject: entries-added is at least the length, and entries-read at most entries-added.
	Version int
	// Compress makes a Writer compress strings longer than 20 bytes with LZF when that shortens them, as Redis
	// does. Files are smaller but take longer to write. The default is false.
	Compress bool
}

// convert returns o as the options of package rdbfile.
func (o Options) convert() rdbfile.Options {
	converted := rdbfile.Options{Name: o.Name, Now: o.Now, Skip: o.Skip, Version: o.Version, Compress: o.Compress}

	// A Keep that accepts every key is not the same as none, because it omits function libraries.
	if o.Keep != nil {
		converted.Keep = func(db int, key []byte, kind rdbfile.Kind) bool { return o.Keep(db, key, Kind(kind)) }
	}
	return converted
}

// Kind is the data type of a value.
type Kind int64

// String returns the type name, as reported by the TYPE command.
func (k Kind) String() string { return rdbfile.Kind(k).String() }
