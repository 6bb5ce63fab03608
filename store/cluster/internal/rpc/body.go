package rpc

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"slices"

	"github.com/residedb/reside/store/cluster/internal/protocol"
)

const maxChunk = math.MaxUint16

// writeBody sends the output of write, which may be nil, followed by its error. It returns that error too.
func writeBody(to io.Writer, write func(io.Writer) error) (err error) {
	w := bodyWriter{bufio.NewWriterSize(to, 2+maxChunk)}
	var text []byte
	if write != nil {
		if err = write(w); err != nil {
			text = []byte(cmp.Or(protocol.Printable([]byte(err.Error())), "request failed"))
		}
	}
	w.chunk(nil)
	w.chunk(text)
	return cmp.Or(err, w.to.Flush())
}

type bodyWriter struct{ to *bufio.Writer }

// chunk buffers a chunk. The next Flush reports any error.
func (w bodyWriter) chunk(p []byte) {
	_, _ = w.to.Write(binary.BigEndian.AppendUint16(w.to.AvailableBuffer(), uint16(len(p))))
	_, _ = w.to.Write(p)
}

func (w bodyWriter) Write(p []byte) (int, error) {
	for part := range slices.Chunk(p, maxChunk) {
		w.chunk(part)
	}
	if err := w.to.Flush(); err != nil {
		return 0, err
	}
	return len(p), nil
}

// A bodyReader returns io.EOF only at the end of a complete body without an error.
type bodyReader struct {
	from      io.Reader
	buf, rest []byte
	err       error
}

func (r *bodyReader) Read(p []byte) (int, error) {
	if len(r.rest) == 0 && r.err == nil {
		r.rest, r.err = r.chunk()
		if r.err == nil && len(r.rest) == 0 {
			r.err = r.trailer()
		}
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, r.err
}

func (r *bodyReader) trailer() error {
	text, err := r.chunk()
	if len(text) > 0 {
		return errors.New(protocol.Printable(text))
	}
	return cmp.Or(err, io.EOF)
}

// errTruncated is not io.ErrUnexpectedEOF, which the reader of a snapshot reports as corruption.
var errTruncated = errors.New("the other node closed the connection")

func (r *bodyReader) chunk() ([]byte, error) {
	var size uint16
	err := binary.Read(r.from, binary.BigEndian, &size)
	if err == nil {
		r.buf = slices.Grow(r.buf[:0], int(size))[:size]
		_, err = io.ReadFull(r.from, r.buf)
	}
	switch err {
	case nil:
		return r.buf, nil
	case io.EOF, io.ErrUnexpectedEOF:
		return nil, errTruncated
	}
	return nil, err
}
