package server

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
)

// An inlineRecorder is a hook that records whether the last command was dispatched inline.
type inlineRecorder struct{ inline bool }

func (*inlineRecorder) Connect(net.Addr) bool { return true }

func (r *inlineRecorder) Command(c Call) Verdict {
	r.inline = c.Origin.conn.sock.Inline()
	return Verdict{}
}

func TestOnlyBoundedCommandsRunInline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := engine.New(engine.Options{})
		defer e.Close()
		recorder := new(inlineRecorder)
		s := New(e, nil, Options{Hook: recorder})
		s.Fake(true)
		defer func() { require.NoError(t, s.Close()) }()
		client, err := s.Dial(t.Context(), new(net.TCPAddr), new(net.TCPAddr))
		require.NoError(t, err)
		go func() { _, _ = io.Copy(io.Discard, client) }()

		for _, c := range []struct {
			command string
			inline  bool
		}{
			{"PING", true},
			{"RPUSH small a b c", true},
			{"RPUSH large" + strings.Repeat(" a", 5000), true},
			{"RPUSH large" + strings.Repeat(" a", 10_000), false}, // the write is too long
			{"LRANGE small 0 -1", true},
			{"LRANGE large 0 -1", false},
			{"LRANGE missing 0 -1", true},
			{"LPOP large", true},
			{"LPOP large 9999", false},
			{"LPOP small 2", true},
			{"BLPOP small 0", false},
			{"KEYS *", false},
			{`EVAL "return 1" 0`, false},
			{"GET k", true},
		} {
			_, err := fmt.Fprintf(client, "%s\r\n", c.command)
			require.NoError(t, err)
			synctest.Wait()
			require.Equal(t, c.inline, recorder.inline, "%.30s", c.command)
		}
	})
}
