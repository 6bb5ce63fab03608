package rdb

// Options are for reading and writing. The zero value is useful.
type Options struct {
	// Name is what errors call a stream: "stream" if it is empty. Files have their own.
	Name string
	// Keep says whether a key is read or written; nil is for all of them. The key is
	// borrowed for the call. What is not kept is counted (Report.Left). Libraries of
	// functions go with all keys alone.
	Keep func(db int, key []byte, kind Kind) bool

	// Now leaves out the keys whose time has come by then, in unix milliseconds; 0 leaves
	// none out. For reading.
	Now int64
	// Skip passes over what this library does not have, where its end can be found:
	// what modules have written. It is in the Report. Otherwise it is an
	// *UnsupportedError. For reading.
	Skip bool
	// Follows allows that something follows the file in the stream, as in the append-only
	// files of Redis: see Reader.Rest. For reading.
	Follows bool
	// SlotImports accepts the file of a Valkey cluster node that is importing slots. The keys that had arrived
	// are read like any others, although their slots may be incomplete. The default is an *UnsupportedError.
	// For reading.
	SlotImports bool
	// Parts is how many parts the chunks of a file have that does not say it, 64 if 0.
	// For reading.
	Parts int

	// Version is that of the format, 9 to 12: if 0 it is 9, which Redis 5 and later load,
	// or 12, of Redis 7.4, if hashes have fields with deadlines. Streams are for Redis 7.0 and
	// later, and those with consumers for 7.2 and later, unless an older version is asked for:
	// 10, of Redis 7.0, has no time at which a consumer got something, and 9 neither a number of the
	// entries that there ever were nor functions. For writing.
	Version int
	// NoFieldDeadlines writes the fields of hashes without their deadlines, as every version can have them.
	// For writing.
	NoFieldDeadlines bool
	// Compress packs strings of more than 20 bytes, where that makes them shorter, as
	// Redis does. It makes smaller files in more time. For writing.
	Compress bool
}

func (o *Options) name() string {
	if o.Name == "" {
		return "stream"
	}
	return o.Name
}

// Kind is what type a value is of.
type Kind int64

// String is the name that TYPE has for it.
func (k Kind) String() string { return kindName(int64(k)) }
