package redistest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/residedb/reside/internal/wire"
	"github.com/residedb/reside/internal/wire/bufconn"
)

// An adminClient is an internal connection to the fake. Its commands are not recorded, are not affected by faults and
// need no password.
type adminClient struct {
	net.Conn
	r     *bufio.Reader
	close func()
}

// newAdminClient returns an in-memory connection that bypasses faults, recording and authentication. The connection
// is closed when ctx is done.
func (s *Server) newAdminClient(ctx context.Context) *adminClient {
	client, serverConn := bufconn.New(bufconn.Options{Client: addr("redistest"), Server: serverAddr})
	var disconnect func()
	s.runLabeled(func() { disconnect = s.server.ServeAdmin(serverConn) })
	stop := context.AfterFunc(ctx, func() { _ = client.Close() })
	return &adminClient{client, bufio.NewReader(client), func() {
		stop()
		_ = client.Close()
		disconnect()
	}}
}

// do runs a command and returns its reply. An error reply, or the first error nested in an array reply, is returned
// as the error.
func (b *adminClient) do(words ...string) (reply, error) {
	var cmd strings.Builder
	fmt.Fprintf(&cmd, "*%d\r\n", len(words))
	for _, w := range words {
		fmt.Fprintf(&cmd, "$%d\r\n%s\r\n", len(w), w)
	}
	if _, err := io.WriteString(b, cmd.String()); err != nil {
		return reply{}, err
	}
	r, err := wire.ReadReply(b.r, wire.ReplyLimits{}, func(r wire.Reply[reply]) (reply, error) { return reply(r), nil })
	if err != nil {
		return r, err
	}
	return r, r.firstError()
}

// reply is a decoded RESP2 reply.
type reply wire.Reply[reply]

// firstError returns r as an error if it is an error reply, or else the first error nested in r, or nil.
func (r reply) firstError() error {
	if r.Kind == wire.KindError {
		return errors.New(r.Text)
	}
	for _, k := range r.Items {
		if err := k.firstError(); err != nil {
			return err
		}
	}
	return nil
}

// checkCommandName returns an error unless the words in name form a known command or subcommand.
func (s *Server) checkCommandName(name []string) error {
	if known, _ := s.server.LookupCommand(strings.Join(name, "|")); !known {
		return fmt.Errorf("unknown command %q", strings.Join(name, " "))
	}
	return nil
}
