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
	resumed sync.Cond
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
	p.resumed.L = &p.mu
	var work sync.WaitGroup
	work.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			p.forward(c, &work)
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		p.update(func() { p.closed, p.stalled = true, false })
		p.Route("")
		work.Wait()
	})
	return p
}

func (p *Proxy) update(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
	p.resumed.Broadcast()
}

func (p *Proxy) forward(client net.Conn, work *sync.WaitGroup) {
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
			_, _ = io.Copy(proxyWriter{p, to, from == server}, from)
			p.admit(0, false)
			_, _ = to.Close(), from.Close()
		})
	}
}

// proxyWriter is one direction of a connection.
type proxyWriter struct {
	*Proxy
	out     net.Conn
	counted bool
}

func (g proxyWriter) Write(b []byte) (int, error) { return g.out.Write(b[:g.admit(len(b), g.counted)]) }

// admit waits until bytes may pass, and says how many.
func (p *Proxy) admit(n int, counted bool) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.stalled {
		p.resumed.Wait()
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
func (p *Proxy) CutAfter(bytes int) { p.update(func() { p.left = bytes }) }

// Cuts is how often that has happened.
func (p *Proxy) Cuts() (n int) {
	p.update(func() { n = p.cuts })
	return n
}

// Stall says whether nothing passes, not even the end of a connection.
func (p *Proxy) Stall(stalled bool) { p.update(func() { p.stalled = stalled }) }

// Route cuts all connections, and leads the next ones to a server, to none for "".
func (p *Proxy) Route(to string) {
	p.update(func() {
		for _, c := range p.conns {
			_ = c.Close()
		}
		p.to, p.conns = to, nil
	})
}
