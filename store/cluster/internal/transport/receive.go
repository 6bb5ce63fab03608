package transport

import (
	"bufio"
	"encoding/binary"
	"io"
	"math"
	"net"
	"sync/atomic"
	"time"
)

// MaxFrame is the maximum size of a frame in bytes.
const MaxFrame = 1<<30 + 16<<20

const (
	headerSize      = 4
	lengthKeepalive = math.MaxUint32
	lengthEnd       = math.MaxUint32 - 1

	// bufferSize is the size up to which a frame is read or written with one call.
	bufferSize = 64 << 10
	// idleIntervals is the number of keepalive intervals without input after which a lane is closed.
	idleIntervals = 4
)

// receive passes the frames of an inbound lane to Config.Receive. It always returns an error.
func (t *Transport) receive(c net.Conn, greeting hello) error {
	defer abort(c)
	done := make(chan struct{})
	defer close(done)
	progress := &progressReader{r: c}
	t.running.Go(func() {
		defer abort(c)
		_ = contain(t.config.Log, func() error { return keepAlive(c, progress, greeting.interval, done) })
	})
	r := bufio.NewReaderSize(progress, bufferSize)
	for t.ctx.Err() == nil {
		frame, err := readFrame(r)
		if err != nil {
			return err
		}
		if err := t.config.Receive(greeting.node, frame); err != nil {
			return err
		}
	}
	return net.ErrClosed
}

// progressReader lets another goroutine detect a stalled Read, which is cheaper than a deadline per frame.
type progressReader struct {
	r     io.Reader
	steps atomic.Uint32 // odd during a Read
}

func (p *progressReader) Read(b []byte) (int, error) {
	p.steps.Add(1)
	defer p.steps.Add(1)
	return p.r.Read(b)
}

// keepAlive writes a byte to c at each interval, until done is closed or a Read of p has stalled.
func keepAlive(c net.Conn, p *progressReader, interval time.Duration, done <-chan struct{}) error {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	c = WithIdleTimeout(c, idleIntervals*interval)
	ping := []byte{0}
	var last uint32
	for idle := 0; idle < idleIntervals; idle++ {
		select {
		case <-done:
			return nil
		case <-ticker.C:
		}
		if steps := p.steps.Load(); steps != last || steps%2 == 0 {
			idle = 0
			last = steps
		}
		if _, err := c.Write(ping); err != nil {
			return err
		}
	}
	return nil
}

// readFrame returns the next frame, or io.EOF at the end of the lane.
func readFrame(r *bufio.Reader) ([]byte, error) {
	for {
		header, err := r.Peek(headerSize)
		if err != nil {
			return nil, err
		}
		length := binary.BigEndian.Uint32(header)
		_, _ = r.Discard(headerSize) // buffered
		switch {
		case length <= MaxFrame:
			return readBody(r, int(length))
		case length == lengthEnd:
			return nil, io.EOF
		case length != lengthKeepalive:
			return nil, errProtocol
		}
	}
}

// readBody reads length bytes. Beyond bufferSize, its buffer is about four times the bytes that have arrived at most.
func readBody(r io.Reader, length int) (b []byte, err error) {
	shift := 0
	for length>>shift > bufferSize {
		shift += 2
	}
	for ; shift >= 0; shift -= 2 {
		grown := make([]byte, length>>shift)
		n := copy(grown, b)
		if _, err := io.ReadFull(r, grown[n:]); err != nil {
			return nil, err
		}
		b = grown
	}
	return b, nil
}
