// Package transport manages a server's client connections. Writes to them never block, and on Linux an idle
// connection needs no goroutine.
//
//	var loops transport.Loops
//	c := loops.Adopt(nc)
//	c.Serve(func() transport.Turn { ... })
//
// # Goroutines and event loops
//
// The portable path uses one goroutine per connection, which blocks in Go's network poller. On Linux, plain TCP and
// UNIX connections are instead polled by an epoll event loop while they are idle:
//
//	         input arrives               no input is left
//	idle -------------------> served by the loop ----------------> idle
//	  ^                              | blocks, or takes too long
//	  |   no input is left           v
//	  +------------------ served by its own goroutine
//
// The loop's goroutine serves, in order, all connections that one epoll_wait reports as ready. It thus wakes up
// once for many clients, whereas the portable path wakes one goroutine for each. The remaining cost per batch of
// commands is a read, a write, and a share of an epoll_wait.
//
// The server's code needs no callbacks for this. Before it blocks, it calls [Conn.HandOver]: a new goroutine takes
// over the loop, and the old one stays with the connection until it is idle again. A watchdog does the same for a
// connection that runs for more than a few milliseconds. To batch the replies of several clients, or to wait once
// for all of them, the server can ask to serve a connection again after all ready ones; see [Turn].
//
// There is one loop per two processors, because with more loops each wakeup would serve fewer connections. TLS,
// other systems, and builds with the "portable" tag use only the portable path. On an overloaded machine the portable
// path gets more CPU time than the loops do, because the operating system divides it among threads.
//
// A [bufconn.ServerConn] needs no loop on any system, because its client's Write serves it; see [Conn.Inline].
package transport
