package sharding

import (
	"errors"
	"time"
)

// ErrUnavailable is wrapped by the error of a call that gave up because its shard had no reachable leader.
var ErrUnavailable = errors.New("cluster: shard is unavailable")

// A Client sends the calls of a store's handles to servers. The command.Remote of package store/remote implements it.
type Client interface {
	// Embed makes the client route its calls by the views of n, instead of asking the servers for their slots.
	// It must be called before the client is used.
	Embed(n Node, electionTimeout time.Duration)
	// Node returns the node that was passed to Embed, or nil.
	Node() Node
}
