package rdbfile

// Options configures a Reader or Writer. The zero value is ready to use. The fields without a comment are documented at
// rdb.Options.
type Options struct {
	Name     string
	Keep     func(db int, key []byte, kind Kind) bool
	Now      int64
	Skip     bool
	Version  int
	Compress bool

	// Follows makes a Reader allow data after the end of the RDB file, as in an AOF with an RDB preamble; see
	// Reader.Rest. The default is to treat such data as corruption.
	Follows bool
	// SlotImports makes a Reader accept the file of a Valkey cluster node that is importing slots. The keys that
	// had arrived are read like any others, although their slots may be incomplete. The default is to return an
	// *UnsupportedError.
	SlotImports bool
	// Parts is the number of parts into which a Reader divides the keys, if the file does not specify it. The
	// default is 64.
	Parts int
	// NoFieldDeadlines makes a Writer omit the TTLs of hash fields, so that hashes can be written in any version.
	// The default is false.
	NoFieldDeadlines bool
	// ExactCounters makes a Writer keep the counters of streams even if they contradict each other, so that only
	// Reside is sure to load the file. The default is false.
	ExactCounters bool
}

func (o *Options) name() string {
	if o.Name == "" {
		return "stream"
	}
	return o.Name
}

// Kind is the data type of a value.
type Kind int64

// String returns the type name, as reported by the TYPE command.
func (k Kind) String() string { return kindName(int64(k)) }
