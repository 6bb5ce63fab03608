// Package proto implements the API of miniredis's proto package: a client that returns replies as raw RESP, and
// functions that encode and decode RESP strings.
package proto

import (
	"bufio"
	"crypto/tls"
	"net"
)

// A Client is a connection to a Redis server. It is not safe for concurrent use.
type Client struct {
	conn    net.Conn
	replies *bufio.Reader
}

// NewClient returns a Client that uses c.
func NewClient(c net.Conn) *Client { return &Client{c, bufio.NewReader(c)} }

// Dial connects to addr over TCP.
func Dial(addr string) (*Client, error) { return dialed(net.Dial("tcp", addr)) }

// DialTLS connects to addr over TLS.
func DialTLS(addr string, cfg *tls.Config) (*Client, error) {
	return dialed(tls.Dial("tcp", addr, cfg))
}

func dialed(c net.Conn, err error) (*Client, error) {
	if err != nil {
		return nil, err
	}
	return NewClient(c), nil
}

// Close closes the connection.
func (c *Client) Close() error { return c.conn.Close() }

// Read waits for the next reply or push message and returns it as raw RESP.
func (c *Client) Read() (string, error) { return Read(c.replies) }

// Do sends a command and returns its reply as raw RESP. An error reply is returned as the reply, not as an error.
func (c *Client) Do(cmd ...string) (reply string, err error) {
	if err = Write(c.conn, cmd); err == nil {
		reply, err = c.Read()
	}
	return reply, err
}

// DoStrings is like Do but decodes the reply as an array of strings.
func (c *Client) DoStrings(cmd ...string) (list []string, err error) {
	reply, err := c.Do(cmd...)
	if err == nil {
		list, err = ReadStrings(reply)
	}
	return list, err
}
