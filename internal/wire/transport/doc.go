// Package transport takes clients' connections off a server's hands: what is written to
// them never waits, and while their clients are silent they need no goroutine.
//
//	var loops transport.Loops
//	c := loops.Take(nc)
//	c.Serve(func() (again bool) { ... })
//
// # Who serves a connection
//
// The portable path is a goroutine for each connection, which waits in Go's poller.
// On Linux, plain TCP and UNIX connections rest in an event loop instead while their
// client is silent, without a goroutine:
//
//	          the client sends              nothing is left to read
//	resting -------------------> served by the loop ----------------> resting
//	   ^                              | it has to wait, or takes long
//	   |   nothing is left            v
//	   +----------------- served by a goroutine of its own
//
// The loop's goroutine takes all connections that one epoll_wait finds ready and
// serves them one after the other. So it wakes up once for many clients, where the portable
// path wakes a goroutine for each; what is left of the cost are system calls: a read, a write,
// and a part of an epoll_wait for what a client sends at a time.
//
// Nothing in the server's code is split up for that. Before it waits, it calls
// [Conn.HandOver]: a new goroutine has the loop, and this one stays with the connection until
// that rests again. Who takes longer than some milliseconds without a word has the loop taken
// away. A server that wants to answer several clients at a time, or wait once for them, lets them be
// served again when all who are ready have been, see [Turn].
//
// There is one loop for two processors: with more, each would wake up for fewer connections.
// TLS, connections in memory, other systems, and builds with the tag "portable" have the
// portable path alone. With more programs that want to run than processors, that one gets more
// of them than a loop does, as systems share processors out by threads.
package transport
