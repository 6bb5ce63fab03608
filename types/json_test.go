package types_test

import (
	"math"
	"net"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

func TestJSONThroughRedisCLI(t *testing.T) {
	program, s, ctx := oracle.LookPath(t, "redis-cli"), newStore(t), t.Context()
	l, err := resp.Listen("127.0.0.1:0")
	require.NoError(t, err)
	srv := resp.NewServer(s, resp.Options{})
	go func() { _ = srv.Serve(l) }()
	defer func() { require.NoError(t, srv.Close()) }()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	cli := func(args ...string) string {
		out, err := exec.Command(program, append([]string{"-p", port}, args...)...).Output()
		require.NoError(t, err)
		return strings.TrimSuffix(string(out), "\n")
	}

	_, err = types.NewListCodec(s, "all", types.JSON[job]{}).PushBack(ctx, job{ID: 3, Name: "Zoë <z&z>"}, job{})
	require.NoError(t, err)
	require.Equal(t, `{"id":3,"name":"Zoë <z&z>"}`+"\n"+`{"id":0,"name":""}`, cli("LRANGE", "all", "0", "-1"))
	cli("SET", "one", `{ "name": "Ada", "id": 36, "new": [] }`)
	have, _, err := types.NewStringCodec(s, "one", types.JSON[job]{}).Get(ctx)
	require.NoError(t, err)
	require.Equal(t, job{ID: 36, Name: "Ada"}, have)
}

func TestJSONErrorsNameTheCauseAndNoValue(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	raw := types.NewString[string](s, "k")
	for stored, why := range map[string]string{"": "invalid JSON", `{} 4711`: "invalid JSON", `{"id":4711.5}`: "cannot be decoded as int"} {
		require.NoError(t, raw.Set(ctx, stored))
		_, _, err := types.NewStringCodec(s, "k", types.JSON[job]{}).Get(ctx)
		require.ErrorIs(t, err, types.ErrDecode)
		require.ErrorContains(t, err, why)
		require.NotContains(t, err.Error(), "4711")
	}
	position := s.Position()
	for why, v := range map[string]any{"does not support NaN": math.NaN(), "does not support type chan int": make(chan int)} {
		err := types.NewStringCodec(s, "k", types.JSON[any]{}).Set(ctx, v)
		require.ErrorIs(t, err, types.ErrEncode)
		require.ErrorContains(t, err, why)
	}
	require.Equal(t, position, s.Position())
}
