package snapshot

import "sync/atomic"

// Options configures a Writer or Reader. The zero value is ready to use.
type Options struct {
	// Uncompressed disables compression. The default is to compress each chunk that shrinks by at least a quarter.
	Uncompressed bool
	// Creator is an informational string stored in the file. The default is the Go version and platform.
	Creator string
	// Name identifies the stream in error messages. The default is "stream".
	Name string
}

func (o *Options) name() string {
	if o.Name == "" {
		return "stream"
	}
	return o.Name
}

// Counts reports the progress of writing or reading a snapshot.
type Counts struct {
	Chunks  int64 // chunks written or read so far
	Keys    int64 // keys that start in those chunks
	Effects int64 // bytes of effects, uncompressed
	Bytes   int64 // bytes of the stream, after compression
}

// counters tracks progress. One goroutine at a time may update it, and any may read it.
type counters struct {
	chunks, keys, effects, bytes atomic.Int64
}

// chunk adds the chunk with frame header h to the counters.
func (t *counters) chunk(h head) {
	t.chunks.Add(1)
	t.keys.Add(int64(h.keys))
	t.effects.Add(int64(h.raw))
	t.bytes.Add(headSize + int64(h.stored))
}

func (t *counters) counts() Counts {
	return Counts{t.chunks.Load(), t.keys.Load(), t.effects.Load(), t.bytes.Load()}
}
