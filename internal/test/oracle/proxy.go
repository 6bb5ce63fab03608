package oracle

import (
	"io"
	"net"
	"sync"
	"testing"
)

// Proxy is a TCP proxy that lets a test drop or stall the connections to a server.
type Proxy struct {
	Addr string // address that clients connect to

	mu      sync.Mutex
	resumed sync.Cond
	to      string
	conns   []net.Conn
	left    int // bytes to forward from the server before disconnecting; -1 for no limit
	cuts    int
	stalled bool
	closed  bool
}

// StartProxy starts a proxy for the server at the address target, and stops it when the test ends.
func StartProxy(t testing.TB, target string) *Proxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &Proxy{Addr: l.Addr().String(), to: target, left: -1}
	p.resumed.L = &p.mu
	var work sync.WaitGroup
	work.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			p.forward(c, &work)
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		p.update(func() {
			p.closed = true
			p.stalled = false
		})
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
			_ = to.Close()
			_ = from.Close()
		})
	}
}

// proxyWriter forwards one direction of a proxied connection.
type proxyWriter struct {
	*Proxy
	out     net.Conn
	counted bool
}

func (g proxyWriter) Write(b []byte) (int, error) { return g.out.Write(b[:g.admit(len(b), g.counted)]) }

// admit is called before the proxy forwards n bytes. It blocks while the proxy is stalled, and then returns how
// many of the bytes may be forwarded. That is n, unless counted is true and the bytes would exceed the limit set by
// CutAfter.
func (p *Proxy) admit(n int, counted bool) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.stalled {
		p.resumed.Wait()
	}
	switch {
	case !counted || p.left < 0:
	case p.left < n:
		n = p.left
		p.left = -1
		p.cuts++
	default:
		p.left -= n
	}
	return n
}

// CutAfter makes the proxy forward the given number of further bytes from the server and then close the connection
// that exceeds the limit.
func (p *Proxy) CutAfter(bytes int) { p.update(func() { p.left = bytes }) }

// Cuts returns the number of connections closed because of CutAfter.
func (p *Proxy) Cuts() (n int) {
	p.update(func() { n = p.cuts })
	return n
}

// Stall pauses or resumes forwarding. While the proxy is stalled, it does not even propagate a close.
func (p *Proxy) Stall(stalled bool) { p.update(func() { p.stalled = stalled }) }

// Route closes all connections and forwards new ones to the address target. If target is "", new connections are
// closed immediately.
func (p *Proxy) Route(target string) {
	p.update(func() {
		for _, c := range p.conns {
			_ = c.Close()
		}
		p.to = target
		p.conns = nil
	})
}
