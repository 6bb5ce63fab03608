package rdbfile

import (
	"bytes"
	"io"
)

// Rest returns the data that follows the RDB file in the stream, for use with Options.Follows. It must be called
// after Next has returned io.EOF. The data starts at offset Report().Bytes.
func (r *Reader) Rest() io.Reader {
	read := bytes.NewReader(r.in.buf[r.in.pos:r.in.end])
	if r.in.src == nil || r.compressed != nil { // a compressed file extends to the end of the stream
		return read
	}
	return io.MultiReader(read, r.in.src)
}
