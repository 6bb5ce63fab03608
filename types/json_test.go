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

type member struct {
	Name string `json:"name"`
	Age  int8   `json:"age"`
}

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

	_, err = types.NewListCodec(s, "all", types.JSON[member]{}).PushBack(ctx, member{"Zoë <z&z>", 3}, member{})
	require.NoError(t, err)
	require.Equal(t, `{"name":"Zoë <z&z>","age":3}`+"\n"+`{"name":"","age":0}`, cli("LRANGE", "all", "0", "-1"))
	cli("SET", "one", `{ "age": 36, "name": "Ada", "new": [] }`)
	have, _, err := types.NewStringCodec(s, "one", types.JSON[member]{}).Get(ctx)
	require.NoError(t, err)
	require.Equal(t, member{"Ada", 36}, have)
}

func TestJSONErrorsNameTheCauseAndNoValue(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	raw := types.NewString[string](s, "k")
	for stored, why := range map[string]string{"": "invalid JSON", `{} 4711`: "invalid JSON", `{"age":4711}`: "cannot be decoded as int8"} {
		require.NoError(t, raw.Set(ctx, stored))
		_, _, err := types.NewStringCodec(s, "k", types.JSON[member]{}).Get(ctx)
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
