// Package rpc implements the requests that nodes and the program reside-cluster send on connections of their own.
//
//	request    cluster ID (8 bytes, big-endian; 0 for any cluster), body
//	response   body
//	body       chunk ..., empty chunk, chunk with an error's text or empty chunk
//	chunk      length (2 bytes, big-endian), bytes
//
// A connection to the service Commands carries Redis's protocol after the cluster ID.
package rpc

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net"
	"time"

	"github.com/residedb/reside/store/cluster/internal/transport"
)

// The services of a node. Their numbers are part of the protocol.
const (
	Commands          transport.Service = iota + 1 // runs the calls of handles
	Snapshot                                       // receives a Raft snapshot
	ShardData                                      // sends the shard whose number is the request's only byte; see package backup
	Status                                         // sends the result of Node.Status as JSON
	Leave                                          // calls Node.Leave
	Backup                                         // sends the output of Node.Backup
	Recover                                        // sends the result of Node.Recover as JSON
	ShardCopy                                      // like ShardData, but sends the node's copy, which may be stale
	BackupStale                                    // sends the stale shards of Node.BackupStale as a line of JSON, and then its output
	BackupQuarantined                              // like BackupStale, but the stale shards are the node's diverged copies
)

// A Client sends requests.
type Client struct {
	Transport *transport.Transport
	Cluster   uint64        // the ID of the cluster that the server must belong to, or 0
	Idle      time.Duration // how long a call may make no progress; 0 for no limit
}

// Dial connects to a service.
func (c Client) Dial(ctx context.Context, addr string, s transport.Service) (net.Conn, error) {
	conn, err := c.Transport.Open(ctx, addr, s)
	if err != nil {
		return nil, err
	}
	if err := binary.Write(conn, binary.BigEndian, c.Cluster); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// Open sends the request that write produces, or an empty one if write is nil, and returns the response. If the
// server fails, reading the response returns its error.
func (c Client) Open(ctx context.Context, addr string, s transport.Service, write func(io.Writer) error) (io.ReadCloser, error) {
	conn, err := c.Dial(ctx, addr, s)
	if err != nil {
		return nil, err
	}
	if c.Idle > 0 {
		conn = transport.WithIdleTimeout(conn, c.Idle)
	}

	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	r := &response{body: bodyReader{from: conn}, ctx: ctx, conn: conn, stop: stop}
	if err := writeBody(conn, write); err != nil {
		_ = r.Close()
		return nil, err
	}
	return r, nil
}

// Call is like Open, but copies the response to out.
func (c Client) Call(ctx context.Context, addr string, s transport.Service, write func(io.Writer) error, out io.Writer) error {
	r, err := c.Open(ctx, addr, s, write)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, r)
	_ = r.Close()
	return err
}

// Get sends an empty request and decodes the response, which is JSON.
func Get[T any](ctx context.Context, c Client, addr string, s transport.Service) (result T, err error) {
	const maxResponse = 64 << 20
	r, err := c.Open(ctx, addr, s, nil)
	if err != nil {
		return result, err
	}
	err = json.NewDecoder(io.LimitReader(r, maxResponse)).Decode(&result)
	_ = r.Close()
	return result, err
}

type response struct {
	body bodyReader
	ctx  context.Context
	conn net.Conn
	stop func() bool
}

func (r *response) Read(p []byte) (int, error) {
	n, err := r.body.Read(p)
	if err != nil && err != io.EOF && r.ctx.Err() != nil {
		err = context.Cause(r.ctx)
	}
	return n, err
}

func (r *response) Close() error {
	r.stop()
	return r.conn.Close()
}

// Accept reads the start of a request, and reports whether it is addressed to the given cluster.
func Accept(conn net.Conn, cluster uint64, timeout time.Duration) bool {
	var id uint64
	_ = conn.SetReadDeadline(time.Now().Add(timeout))
	err := binary.Read(conn, binary.BigEndian, &id)
	_ = conn.SetReadDeadline(time.Time{})
	return err == nil && (id == 0 || id == cluster)
}

// Serve answers an accepted request with the output and the error of handle. idle is as in Client.
func Serve(conn net.Conn, idle time.Duration, handle func(in io.Reader, out io.Writer) error) {
	conn = transport.WithIdleTimeout(conn, idle)
	in := &bodyReader{from: conn}
	_ = writeBody(conn, func(out io.Writer) error { return handle(in, out) })
	_, _ = io.Copy(io.Discard, in) // closing with unread input would reset the connection and lose the response
}
