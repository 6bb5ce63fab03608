package replica

import (
	"bytes"
	"context"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// cannedConn is a connection that discards writes and reads from a fixed input.
type cannedConn struct {
	net.Conn
	in io.Reader
}

func (c cannedConn) Read(b []byte) (int, error)  { return c.in.Read(b) }
func (c cannedConn) Write(b []byte) (int, error) { return len(b), nil }

func TestInquiryFindsKeysOrFails(t *testing.T) {
	info := func(first, last, step string) string {
		return "*1\r\n*6\r\n+cmd\r\n:-1\r\n*0\r\n:" + first + "\r\n:" + last + "\r\n:" + step + "\r\n"
	}
	for _, c := range []struct{ reply, keys, says string }{
		{reply: info("1", "1", "1"), keys: "a"},
		{reply: info("1", "-1", "2"), keys: "a c"},
		{reply: info("0", "0", "0"), says: "no keys"},
		{reply: info("1", "9", "1"), says: "no keys"},
		{reply: info("1", "-9", "1"), says: "no keys"},
		{reply: info("1", "1", "0"), says: "no keys"},
		{reply: info("1", "1", "9223372036854775807"), says: "no keys"},
		{reply: "*1\r\n$-1\r\n", says: "no keys"},
		{reply: "-NOPERM secret\r\n", says: "check the ACL"},
		{reply: "-ERR secret\r\n", says: "COMMAND INFO failed"},
		{reply: strings.Repeat("*1\r\n", 100), says: "protocol"},
		{reply: "*999999\r\n" + strings.Repeat(":1\r\n", 999999), says: "COMMAND INFO failed"},
	} {
		q := inquiry{access: Access{Timeout: testenv.HangTimeout, Dial: func(context.Context, string, string) (net.Conn, error) {
			conn, _ := net.Pipe()
			return cannedConn{conn, strings.NewReader(c.reply)}, nil
		}}}
		keys, _, err := q.keys(t.Context(), bytes.Fields([]byte("CMD a b c d")))
		require.Equal(t, c.keys, string(bytes.Join(keys, []byte(" "))))
		if c.says == "" {
			require.NoError(t, err)
			continue
		}
		require.ErrorContains(t, err, c.says)
		require.NotContains(t, err.Error(), "secret")
		require.NotErrorIs(t, err, ErrRefused, "the error must not be ErrRefused, which would end replication")
	}
}
