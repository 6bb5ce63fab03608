package oracle

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/test/testenv"
)

// Client is a plain RESP client for tests.
type Client struct {
	conn net.Conn
	r    *bufio.Reader
}

// replyTimeout is how long a client waits for a reply.
const replyTimeout = testenv.HangTimeout

// Dial connects to addr using RESP version proto, which is 2 or 3.
func Dial(addr string, proto int) (*Client, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	c := NewClient(conn)
	if proto == 3 {
		v, err := c.Do("HELLO", "3")
		if err == nil && v.Kind != '%' {
			err = fmt.Errorf("oracle: HELLO 3: unexpected reply %s", v)
		}
		if err != nil {
			_ = conn.Close()
			return nil, err
		}
	}
	return c, nil
}

// NewClient returns a RESP2 client that uses conn.
func NewClient(conn net.Conn) *Client { return &Client{conn, bufio.NewReader(conn)} }

// Close closes the connection.
func (c *Client) Close() { _ = c.conn.Close() }

// hangUp is like Close, but first lets the server close its end, so that later commands of other clients do not see
// this client's subscriptions. Close alone may not even reach the server while another test is starting a process,
// which briefly shares all open files.
func (c *Client) hangUp() {
	defer c.Close()
	tcp, ok := c.conn.(*net.TCPConn)
	if !ok || tcp.CloseWrite() != nil {
		return
	}
	// A server that is paused or runs a script does not react.
	_ = tcp.SetReadDeadline(time.Now().Add(time.Second))
	_, _ = io.Copy(io.Discard, tcp)
}

// Send writes a command without waiting for the reply.
func (c *Client) Send(args ...string) error {
	_, err := c.conn.Write(appendCommand(nil, args))
	return err
}

func appendCommand(b []byte, args []string) []byte {
	b = fmt.Appendf(b, "*%d\r\n", len(args))
	for _, w := range args {
		b = append(strconv.AppendInt(append(b, '$'), int64(len(w)), 10), "\r\n"...)
		b = append(append(b, w...), "\r\n"...)
	}
	return b
}

// Pipeline sends the commands in one write and returns their replies.
func (c *Client) Pipeline(commands [][]string) (replies []Value, err error) {
	var b []byte
	for _, args := range commands {
		b = appendCommand(b, args)
	}
	_, err = c.conn.Write(b)
	replies = make([]Value, len(commands))
	for i := 0; i < len(replies) && err == nil; i++ {
		replies[i], err = c.Receive()
	}
	return replies, err
}

// Receive reads one reply.
func (c *Client) Receive() (Value, error) {
	if err := c.conn.SetReadDeadline(time.Now().Add(replyTimeout)); err != nil {
		return Value{}, err
	}
	return ReadValue(c.r)
}

// Do sends a command and reads its reply.
func (c *Client) Do(args ...string) (Value, error) {
	if err := c.Send(args...); err != nil {
		return Value{}, err
	}
	return c.Receive()
}

// Blocked returns the server's number of blocked clients, as reported by INFO.
func (c *Client) Blocked() (int, error) {
	v, err := c.Do("INFO", "clients")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(v.Text, "blocked_clients:")
	n, _, _ := strings.Cut(rest, "\r\n")
	return strconv.Atoi(n)
}
