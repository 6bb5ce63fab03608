package records

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"iter"
	"net"
	"strings"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/owner"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/internal/wire"
	"github.com/residedb/reside/internal/wire/client"
	"github.com/residedb/reside/store"
)

// This file connects a store to a server. Package store/remote is in another module, because of its dependencies.

// ServerOptions configure the connections to a server.
type ServerOptions struct {
	Password string      // unless the address has one
	TLS      *tls.Config // nil unless a flag configures it
	Timeout  time.Duration
}

// onServer calls use with a store for the server at the given address.
func (o *Options) onServer(address string, use func(source) error) error {
	a, err := client.ParseAddress(address)
	if err != nil {
		return console.UsageError(err.Error())
	}
	return o.onAddress(a, map[string]*client.Conn{}, use)
}

// onOwner calls use with a store for the process that serves the shared directory dir. It returns owner.ErrAbsent if
// there is none.
func (o *Options) onOwner(ctx context.Context, dir string, use func(source) error) error {
	nc, err := owner.Dial(ctx, dir)
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	a := client.Address{Network: "unix", Host: dir, Password: o.Server.Password, DB: o.DB}
	c, err := a.Login(ctx, nc, o.Server.Timeout)
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	defer func() { _ = c.Close() }()
	if err := selectDB(ctx, c, a.DB); err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	return o.onAddress(a, map[string]*client.Conn{dir: c}, use)
}

// onAddress calls use with a store for the server at a. conns has the connections that are already open, by host.
func (o *Options) onAddress(a client.Address, conns map[string]*client.Conn, use func(source) error) error {
	if o.Server.TLS != nil && !a.TLS {
		return console.UsageError("--cacert, --cert and --key require a rediss:// address")
	}
	if a.DB >= 0 && o.DB != 0 && a.DB != o.DB {
		return console.UsageError("the address and --db name different databases")
	}
	a.Password = cmp.Or(a.Password, o.Server.Password)
	a.DB = max(a.DB, o.DB)
	o.DB = a.DB

	remote := &server{address: a, options: o.Server, conns: conns}
	nearCache := engine.New(engine.Options{Stripes: 1, Databases: a.DB + 1})
	s := store.New(bridge.WithRemote(store.Options{}, command.Target{Engine: nearCache, DB: a.DB, Remote: remote}))
	defer func() { _ = s.Close() }()
	return use(source{o, s, true})
}

// A server is a [command.Remote] that sends one command at a time, and follows the redirections of a cluster. It does
// not reconnect, and is not safe for concurrent use.
type server struct {
	address client.Address // of the node that has answered last
	options ServerOptions
	conns   map[string]*client.Conn // by host; shared with the results of Shards
}

func (s *server) conn(ctx context.Context) (*client.Conn, error) {
	if c := s.conns[s.address.Host]; c != nil {
		return c, nil
	}
	c, err := s.address.Dial(ctx, s.options.TLS, s.options.Timeout)
	if err != nil {
		return nil, err
	}
	s.conns[s.address.Host] = c
	return c, selectDB(ctx, c, s.address.DB)
}

// selectDB selects a database on a new connection.
func selectDB(ctx context.Context, c *client.Conn, db int) error {
	if db == 0 {
		return nil
	}
	_, err := c.Do(ctx, "SELECT", db)
	return err
}

// send runs a command. An error reply is not an error.
func (s *server) send(ctx context.Context, words ...any) (client.Reply, error) {
	const maxRedirections = 5
	for range maxRedirections {
		c, err := s.conn(ctx)
		if err != nil {
			return client.Reply{}, fmt.Errorf("%s: %w", s.address, err)
		}
		r, err := c.Do(ctx, words...)
		if err != nil && r.Err == nil {
			return r, fmt.Errorf("%s: %w", s.address, err)
		}
		if !r.HasErrorPrefix("MOVED ") {
			return r, nil
		}
		text := r.Err.Error()
		node := text[strings.LastIndexByte(text, ' ')+1:]
		colon := strings.LastIndexByte(node, ':')
		s.address = s.node(node[:max(colon, 0)], node[colon+1:])
	}
	return client.Reply{}, errors.New("the nodes of the cluster redirect to each other")
}

// node returns the address of another node of the cluster. An empty host is that of the current node.
func (s *server) node(host, port string) client.Address {
	a := s.address
	if host == "" || host == "?" {
		host, _, _ = net.SplitHostPort(a.Host)
	}
	a.Network = "tcp"
	a.Host = net.JoinHostPort(strings.Trim(host, "[]"), port)
	return a
}

// Do implements [command.Remote].
func (s *server) Do(ctx context.Context, q *command.Request) (reply.Value, error) {
	if len(q.Commands) != 1 {
		return reply.Value{}, command.ErrRemoteUnsupported
	}
	var words []any
	for _, word := range q.Commands[0] {
		words = append(words, string(word))
	}
	r, err := s.send(ctx, words...)
	if err == nil && q.Script != nil && r.HasErrorPrefix("NOSCRIPT") {
		words[0] = strings.Replace(string(q.Commands[0][0]), "evalsha", "eval", 1)
		words[1] = q.Script.Source
		r, err = s.send(ctx, words...)
	}
	switch {
	case err != nil:
		return reply.Value{}, err
	case r.HasErrorPrefix("NOAUTH"), r.HasErrorPrefix("ERR Protocol error: unauthenticated"):
		return reply.Value{}, fmt.Errorf("%s needs a password; set RESIDE_AUTH", s.address)
	case q.Script != nil && r.HasErrorPrefix("ERR unknown command"):
		return reply.Value{}, fmt.Errorf("%s lacks the command %s; tables need Redis 7.0 or later", s.address, words[0])
	case r.Err != nil:
		return reply.Value{}, command.ParseError(r.Err.Error())
	}
	return valueOf(r), nil
}

func valueOf(r client.Reply) reply.Value {
	switch {
	case r.Null:
		return reply.Value{}
	case r.Kind == wire.KindInteger:
		return reply.Value{Kind: reply.Integer, N: r.Int()}
	case r.Kind != wire.KindArray:
		return reply.Value{Kind: reply.String, Text: []byte(r.Text)}
	}
	v := reply.Value{Kind: reply.Array, Elems: make([]reply.Value, len(r.Items))}
	for i, item := range r.Items {
		v.Elems[i] = valueOf(item)
	}
	return v
}

// Shards implements [command.Remote].
func (s *server) Shards(ctx context.Context) iter.Seq2[command.Remote, error] {
	return func(yield func(command.Remote, error) bool) {
		slots, err := s.send(ctx, "CLUSTER", "SLOTS")
		if err != nil || len(slots.Items) == 0 { // any other server replies with an error
			yield(s, err)
			return
		}
		seen := map[client.Address]bool{}
		for _, slotRange := range slots.Items {
			primary := s.node(slotRange.At(2).At(0).Text, slotRange.At(2).At(1).Text)
			if !seen[primary] && !yield(&server{primary, s.options, s.conns}, nil) {
				return
			}
			seen[primary] = true
		}
	}
}

// Close implements [command.Remote].
func (s *server) Close() {
	for _, c := range s.conns {
		_ = c.Close()
	}
}

// String implements [command.Remote].
func (s *server) String() string { return s.address.String() }

// Near implements [command.Remote]. There is no near cache.
func (*server) Near(engine.Key) bool { return false }

// Fetch implements [command.Remote].
func (*server) Fetch(context.Context, []engine.Key) {}

// NearStats implements [command.Remote].
func (*server) NearStats() (hits, misses int64) { return 0, 0 }

// Stats implements [command.Remote].
func (*server) Stats() command.RemoteStats { return command.RemoteStats{} }

// Subscribe implements [command.Remote]. No command needs it.
func (*server) Subscribe(context.Context, pubsub.Kind, string, pubsub.Subscriber, func()) (func(), error) {
	return nil, command.ErrRemoteUnsupported
}

// Transact implements [command.Remote]. No command needs it.
func (*server) Transact(context.Context, command.RemoteTx) error { return command.ErrRemoteUnsupported }

// Watch implements [command.Remote]. No command needs it.
func (*server) Watch(context.Context, int, []engine.Key) (command.RemoteWatch, error) {
	return nil, command.ErrRemoteUnsupported
}
