// Package proto has the API of miniredis's package proto: a client whose replies are RESP as it was
// sent, and functions that make such texts and take them apart.
package proto

import (
	"bufio"
	"crypto/tls"
	"net"
)

// Client is a connection for one goroutine.
type Client struct {
	conn    net.Conn
	replies *bufio.Reader
}

// NewClient makes a client of a connection.
func NewClient(c net.Conn) *Client { return &Client{c, bufio.NewReader(c)} }

// Dial connects by TCP.
func Dial(addr string) (*Client, error) { return dialed(net.Dial("tcp", addr)) }

// DialTLS connects by TLS.
func DialTLS(addr string, cfg *tls.Config) (*Client, error) {
	return dialed(tls.Dial("tcp", addr, cfg))
}

func dialed(c net.Conn, err error) (*Client, error) {
	if err != nil {
		return nil, err
	}
	return NewClient(c), nil
}

// Close ends the connection.
func (c *Client) Close() error { return c.conn.Close() }

// Read waits for the next reply or message.
func (c *Client) Read() (string, error) { return Read(c.replies) }

// Do sends a command and reads its reply. An error reply is a reply like others.
func (c *Client) Do(cmd ...string) (reply string, err error) {
	if err = Write(c.conn, cmd); err == nil {
		reply, err = c.Read()
	}
	return reply, err
}

// DoStrings is Do for a command that returns strings.
func (c *Client) DoStrings(cmd ...string) (list []string, err error) {
	reply, err := c.Do(cmd...)
	if err == nil {
		list, err = ReadStrings(reply)
	}
	return list, err
}
