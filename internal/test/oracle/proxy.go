package oracle

import (
	"io"
	"net"
	"sync"
	"testing"
)

// Proxy stands between clients and a server, as a network that a test can cut and stall.
type Proxy struct {
	Addr string // for the clients

	mu      sync.Mutex
	goOn    sync.Cond
	to      string
	conns   []net.Conn
	left    int // bytes from the server before a cut, -1 for any number
	cuts    int
	stalled bool
	closed  bool
}

// StartProxy starts one for a server, and ends it with the test.
func StartProxy(t testing.TB, to string) *Proxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &Proxy{Addr: l.Addr().String(), to: to, left: -1}
	p.goOn.L = &p.mu
	var work sync.WaitGroup
	work.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			p.join(c, &work)
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		p.change(func() { p.closed, p.stalled = true, false })
		p.Route("")
		work.Wait()
	})
	return p
}

func (p *Proxy) change(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
	p.goOn.Broadcast()
}

func (p *Proxy) join(client net.Conn, work *sync.WaitGroup) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var server net.Conn
	if p.to != "" && !p.closed {
		server, _ = net.Dial("tcp", p.to)
	}
	if server == nil {
		_ = client.Close()
		return
	}
	p.conns = append(p.conns, client, server)
	for from, to := range map[net.Conn]net.Conn{client: server, server: client} {
		work.Go(func() {
			_, _ = io.Copy(gate{p, to, from == server}, from)
			p.pass(0, false)
			_, _ = to.Close(), from.Close()
		})
	}
}

// gate is one direction of a connection.
type gate struct {
	*Proxy
	out     net.Conn
	counted bool
}

func (g gate) Write(b []byte) (int, error) { return g.out.Write(b[:g.pass(len(b), g.counted)]) }

// pass waits until bytes may pass, and says how many.
func (p *Proxy) pass(n int, counted bool) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.stalled {
		p.goOn.Wait()
	}
	switch {
	case !counted || p.left < 0:
	case p.left < n:
		n, p.left = p.left, -1
		p.cuts++
	default:
		p.left -= n
	}
	return n
}

// CutAfter cuts the connection by which the server sends more than so many bytes from now on.
func (p *Proxy) CutAfter(bytes int) { p.change(func() { p.left = bytes }) }

// Cuts is how often that has happened.
func (p *Proxy) Cuts() (n int) {
	p.change(func() { n = p.cuts })
	return n
}

// Stall says whether nothing passes, not even the end of a connection.
func (p *Proxy) Stall(stalled bool) { p.change(func() { p.stalled = stalled }) }

// Route cuts all connections, and leads the next ones to a server, to none for "".
func (p *Proxy) Route(to string) {
	p.change(func() {
		for _, c := range p.conns {
			_ = c.Close()
		}
		p.to, p.conns = to, nil
	})
}
