package server

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// hearing is until when a client has to say something, which several may change at a time:
// its own goroutine, CONFIG SET, and whoever ends the server.
type hearing struct {
	conn     net.Conn
	in       *wire.Reader
	eng      *engine.Engine
	settings *atomic.Pointer[settings]

	mu         sync.Mutex  // guards the read deadline
	finishing  atomic.Bool // no further commands are to be read
	stopping   atomic.Bool // whoever reads on behind a command is to stop
	patient    atomic.Bool // the client may be silent for as long as it likes,
	subscribed atomic.Bool // as it may while it subscribes to something
}

// past is a deadline that makes a read end at once.
var past = time.Unix(1, 0)

// limit begins the time that the client may be silent anew. A change of it calls that for
// all connections.
func (h *hearing) limit() {
	h.mu.Lock()
	defer h.mu.Unlock()
	var end time.Time
	if timeout := h.settings.Load().timeout; timeout > 0 && !h.patient.Load() && !h.subscribed.Load() {
		end = time.Now().Add(timeout)
	}
	h.until(end)
}

// until sets when the client has to have sent something; the zero time is never. A read
// that is to end at once does.
func (h *hearing) until(t time.Time) {
	_ = h.conn.SetReadDeadline(t)
	if h.finishing.Load() || h.stopping.Load() {
		_ = h.conn.SetReadDeadline(past)
	}
}

// finish lets no further commands be read.
func (h *hearing) finish() {
	h.finishing.Store(true)
	_ = h.conn.SetReadDeadline(past)
}

// listen reads on behind the running command, to find out when the client leaves;
// gone tells whether it has hung up properly. stop ends that. A patient one does not
// care how long the client is silent.
func (h *hearing) listen(patient bool) (stop func(), gone <-chan bool) {
	left, ended := make(chan bool, 1), make(chan struct{})
	h.patient.Store(patient)
	go func() {
		defer close(ended)
		for {
			if err := h.eng.Contain("client connection", h.in.More); err != nil {
				if !h.stopping.Load() {
					left <- err == io.EOF || err == io.ErrUnexpectedEOF
				}
				return
			}
		}
	}()
	return func() {
		h.stopping.Store(true)
		_ = h.conn.SetReadDeadline(past)
		<-ended
		h.stopping.Store(false)
		h.patient.Store(false)
		h.until(time.Time{})
	}, left
}
