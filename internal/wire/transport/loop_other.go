//go:build !linux || portable

package transport

import "net"

// group is empty: every connection has a goroutine.
type group struct{}

func (*Loops) newPollConn(net.Conn) pollConn { return nil }

func (*group) wait() {}

func filesOfLoops() int64 { return 0 }
