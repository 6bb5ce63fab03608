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

// backdoor is a client of the fake's store whose commands are neither noted nor
// struck by faults, and need no password: it has a server of its own, but for CONFIG.
type backdoor struct {
	net.Conn
	r     *bufio.Reader
	close func()
}

// openBackdoor connects. The connection ends with the context.
func (s *Server) openBackdoor(ctx context.Context) *backdoor {
	srv := resp.Aside(s.resp) //nolint:staticcheck // deprecated only for programs
	client, far := bufconn.New(bufconn.Options{Client: addr("redistest"), Server: addr("redistest:6379")})
	s.own(func() { srv.ServeConn(far) })
	stop := context.AfterFunc(ctx, func() { _ = client.Close() })
	return &backdoor{client, bufio.NewReader(client), func() {
		stop()
		_ = client.Close()
		_ = srv.Close()
	}}
}

// do runs a command. Its error, or the first one within an array, is returned as the
// error.
func (b *backdoor) do(words ...string) (reply, error) {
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
	return r, r.failure()
}

// reply is a decoded RESP2 reply.
type reply wire.Reply[reply]

// failure is the error that the reply is or holds.
func (r reply) failure() error {
	if r.Kind == wire.KindError {
		return errors.New(r.Text)
	}
	for _, k := range r.Items {
		if err := k.failure(); err != nil {
			return err
		}
	}
	return nil
}

// knows reports an error unless the words are the name of a command.
func (s *Server) knows(name []string) error {
	b := s.openBackdoor(context.Background())
	defer b.close()
	r, err := b.do("COMMAND", "INFO", strings.Join(name, "|"))
	if err == nil && (len(r.Items) != 1 || r.Items[0].Null) {
		err = fmt.Errorf("there is no command %q", strings.Join(name, " "))
	}
	return err
}
