package snapshot

import (
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/s2"
)

// coding identifies the compression of a payload.
type coding byte

const (
	plain  coding = 0
	packed coding = 1 // an S2 block
)

const (
	minPacked = 1 << 10 // smaller chunks are not worth compressing
	maxPacked = 4 << 20 // limits the memory that a small file can make a reader allocate
	maxPause  = 64
)

// packer compresses chunks adaptively. A chunk that does not shrink by a quarter is stored uncompressed, and
// compression is then skipped for an exponentially growing number of chunks, up to 64. Incompressible data
// therefore costs almost nothing. A packer is safe for concurrent use.
type packer struct {
	off   bool
	pause atomic.Int64 // number of chunks still to skip
	next  atomic.Int64 // length of the last pause, in chunks
	bufs  sync.Pool    // of *[]byte
}

// pack returns the payload to store for raw, compressed if that is worthwhile, and its coding. The caller must pass
// buf to release when it has finished with the payload.
func (p *packer) pack(raw []byte) (b []byte, c coding, buf *[]byte) {
	if p.off || len(raw) < minPacked || len(raw) > maxPacked {
		return raw, plain, nil
	}
	if left := p.pause.Add(-1); left >= 0 {
		return raw, plain, nil
	}

	buf, _ = p.bufs.Get().(*[]byte)
	if buf == nil {
		buf = new([]byte)
	}
	if need := s2.MaxEncodedLen(len(raw)); cap(*buf) < need {
		*buf = make([]byte, need)
	}

	b = s2.Encode((*buf)[:cap(*buf)], raw)
	if len(b) > len(raw)-len(raw)/4 {
		p.release(buf)
		p.backOff()
		return raw, plain, nil
	}
	p.next.Store(0)
	p.pause.Store(0)
	return b, packed, buf
}

func (p *packer) backOff() {
	n := min(max(2*p.next.Load(), 1), maxPause)
	p.next.Store(n)
	p.pause.Store(n)
}

func (p *packer) release(buf *[]byte) {
	if buf != nil {
		p.bufs.Put(buf)
	}
}

// unpack decompresses the S2 block b, reusing dst if it is large enough. ok is false if b is malformed or does not
// decompress to exactly rawSize bytes.
func unpack(b []byte, rawSize int, dst []byte) (out []byte, ok bool) {
	if n, err := s2.DecodedLen(b); err != nil || n != rawSize {
		return nil, false
	}
	if cap(dst) < rawSize {
		dst = make([]byte, rawSize)
	}
	out, err := s2.Decode(dst[:rawSize], b)
	return out, err == nil && len(out) == rawSize
}
