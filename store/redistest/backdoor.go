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
	"github.com/residedb/reside/store/resp"
)

// adminClient is a client of the fake's store whose commands are neither noted nor
// struck by faults, and need no password: it has a server of its own, but for CONFIG.
type adminClient struct {
	net.Conn
	r     *bufio.Reader
	close func()
}

// newAdminClient connects. The connection ends with the context.
func (s *Server) newAdminClient(ctx context.Context) *adminClient {
	srv := resp.Aside(s.resp) //nolint:staticcheck // deprecated only for programs
	client, serverConn := bufconn.New(bufconn.Options{Client: addr("redistest"), Server: addr("redistest:6379")})
	s.runLabeled(func() { srv.ServeConn(serverConn) })
	stop := context.AfterFunc(ctx, func() { _ = client.Close() })
	return &adminClient{client, bufio.NewReader(client), func() {
		stop()
		_ = client.Close()
		_ = srv.Close()
	}}
}

// do runs a command. Its error, or the first one within an array, is returned as the
// error.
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

// firstError is the error that the reply is or holds.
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

// checkCommandName reports an error unless the words are the name of a command.
func (s *Server) checkCommandName(name []string) error {
	b := s.newAdminClient(context.Background())
	defer b.close()
	r, err := b.do("COMMAND", "INFO", strings.Join(name, "|"))
	if err == nil && (len(r.Items) != 1 || r.Items[0].Null) {
		err = fmt.Errorf("there is no command %q", strings.Join(name, " "))
	}
	return err
}
