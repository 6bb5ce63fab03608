package transport

import (
	"bytes"
	"encoding/binary"
	"net"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	wire "github.com/residedb/reside/internal/wire/transport"
)

const (
	// maxQueued is the number of unsent bytes from which a lane drops frames.
	maxQueued = 64 << 20
	// largeFrame is the size above which a frame is fed to the write queue in pieces. Copying it there at once would
	// stall the connection, which the acceptor could mistake for a failure.
	largeFrame = 4 << 20
)

// A sender is the dialer's end of a lane.
type sender struct {
	conn   net.Conn
	queue  *wire.Conn // writes directly to an idle TCP socket, and otherwise coalesces writes in a goroutine
	log    *asynclog.Log
	feeder sync.WaitGroup

	mu          sync.Mutex
	buf         []byte
	backlog     []piece // a large frame and the bytes after it, which feed moves to the queue
	backlogSize int64   // excludes shared pieces
	sharedSize  int64
	closed      bool
}

// A piece is a part of a frame.
type piece struct {
	data    []byte
	counter *int64 // the sender's size that includes data
}

func newSender(c net.Conn, log *asynclog.Log) *sender {
	if _, ok := c.(*net.TCPConn); ok {
		return &sender{conn: c, queue: wire.New(c), log: log}
	}
	return &sender{conn: c, queue: wire.New(containedConn{c, log}), log: log}
}

// send writes or queues a length and the frame's bytes, and reports whether it has done so.
func (s *sender) send(length uint32, frame []byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.queue.Buffered()+s.backlogSize >= maxQueued {
		return false
	}
	if len(frame) > largeFrame || len(s.backlog) > 0 {
		return s.addBacklog(length, frame)
	}
	n := min(len(frame), bufferSize-headerSize)
	s.buf = append(binary.BigEndian.AppendUint32(s.buf[:0], length), frame[:n]...)
	_, err := s.queue.Write(s.buf)
	if err == nil && n < len(frame) {
		_, err = s.queue.Write(frame[n:])
	}
	return err == nil
}

// addBacklog is the slow path of send. The caller must hold s.mu, which is released while the frame is copied.
func (s *sender) addBacklog(length uint32, frame []byte) bool {
	s.backlogSize += headerSize + int64(len(frame))
	s.mu.Unlock()
	frame = bytes.Clone(frame)
	s.mu.Lock()
	if s.closed {
		return false
	}
	s.push(piece{binary.BigEndian.AppendUint32(nil, length), &s.backlogSize}, piece{frame, &s.backlogSize})
	return true
}

// sendShared queues a frame that consists of a copy of head, and tail itself.
func (s *sender) sendShared(head, tail []byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || max(s.queue.Buffered()+s.backlogSize, s.sharedSize) >= maxQueued {
		return false
	}
	head = append(binary.BigEndian.AppendUint32(nil, uint32(len(head)+len(tail))), head...)
	s.backlogSize += int64(len(head))
	s.sharedSize += int64(len(tail))
	s.push(piece{head, &s.backlogSize}, piece{tail, &s.sharedSize})
	return true
}

// push appends pieces to the backlog. The caller must hold s.mu.
func (s *sender) push(pieces ...piece) {
	if len(s.backlog) == 0 {
		s.feeder.Go(func() {
			if err := contain(s.log, s.feed); err != nil {
				abort(s.conn)
			}
		})
	}
	s.backlog = append(s.backlog, pieces...)
}

// feed moves the backlog to the queue as fast as that drains.
func (s *sender) feed() error {
	for {
		if drained := s.queue.NotifyDrained(bufferSize); drained != nil {
			<-drained
		}
		if more, err := s.feedPiece(); !more || err != nil {
			return err
		}
	}
}

func (s *sender) feedPiece() (more bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := &s.backlog[0]
	n, err := s.queue.Write(p.data[:min(len(p.data), bufferSize)])
	*p.counter -= int64(n)
	p.data = p.data[n:]
	if len(p.data) == 0 {
		*p = piece{}
		s.backlog = s.backlog[1:]
	}
	return len(s.backlog) > 0, err
}

// answerKeepalives answers the acceptor's keepalives until the connection fails or they stop arriving.
func (s *sender) answerKeepalives(interval time.Duration) error {
	c := WithIdleTimeout(s.conn, idleIntervals*interval)
	b := make([]byte, 16)
	for {
		if _, err := c.Read(b); err != nil {
			return err
		}
		if err := s.sendKeepalive(); err != nil {
			return err
		}
	}
}

// sendKeepalive sends a keepalive unless other bytes are waiting to be sent.
func (s *sender) sendKeepalive() (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed && len(s.backlog) == 0 && s.queue.Buffered() == 0 {
		s.buf = binary.BigEndian.AppendUint32(s.buf[:0], lengthKeepalive)
		_, err = s.queue.Write(s.buf)
	}
	return err
}

// close closes the connection, discards unsent bytes and waits for the goroutines that write.
func (s *sender) close() {
	abort(s.conn)
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.feeder.Wait()
	s.queue.Wait()
}

// containedConn contains panics of a connection from Config.Dial in the goroutine that writes to it.
type containedConn struct {
	net.Conn
	log *asynclog.Log
}

func (c containedConn) Write(b []byte) (n int, err error) {
	err = contain(c.log, func() error {
		n, err = c.Conn.Write(b)
		return err
	})
	return n, err
}
