package redistest

import (
	"context"
	"errors"
	"net"
)

const noPortInBubble = `no port is opened in a bubble of testing/synctest, whose clock stands still while anybody waits for a socket: ` +
	`connect in memory, as by redis.Options{Addr: ":0", Dialer: fake.Dial}`

// This cannot wait until somebody asks for it: New may be called in a bubble, which no goroutine can leave.
var _ = primeResolver()

// primeResolver has package net make the channels that it makes at its first lookup. Made in a bubble of
// testing/synctest they would belong to it, and the next lookup outside would end the program. No name server is asked.
func primeResolver() error {
	files := net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return nil, errors.ErrUnsupported }}
	_, ofGo := files.LookupHost(context.Background(), "localhost")
	_, ofSystem := net.LookupPort("tcp", "http")
	return errors.Join(ofGo, ofSystem)
}
