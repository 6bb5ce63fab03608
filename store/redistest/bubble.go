package redistest

import (
	"context"
	"errors"
	"net"
)

const noPortInBubble = `cannot open a TCP port inside a testing/synctest bubble, because waiting on a socket stops the bubble's clock: ` +
	`connect in memory instead, as with redis.Options{Addr: ":0", Dialer: fake.Dial}`

// This cannot be done lazily: New may be called inside a synctest bubble, which no goroutine can leave.
var _ = primeResolver()

// primeResolver makes package net create the channels that it allocates on its first lookup. If they were created
// inside a testing/synctest bubble, they would belong to it, and the next lookup outside the bubble would crash the
// program. No DNS server is contacted.
func primeResolver() error {
	files := net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return nil, errors.ErrUnsupported }}
	_, ofGo := files.LookupHost(context.Background(), "localhost")
	_, ofSystem := net.LookupPort("tcp", "http")
	return errors.Join(ofGo, ofSystem)
}
