package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
)

func TestRun(t *testing.T) {
	server := oracle.NodeAt(t, oracle.StartRedis(t, "--repl-diskless-sync", "no"))
	server.Must("ZADD board[1] 310 ada 450 cy")
	var out strings.Builder
	require.NoError(t, run(t.Context(), server.Addr, "", "board[1]", &out))
	require.Regexp(t, `1\. cy +450\n 2\. ada +310\nA score from the copy: .*s\nA score from the server: .*s\n`, out.String())
	require.ErrorContains(t, run(t.Context(), server.Addr, "", "other", &out), `no sorted set "other"`)
	t.Log(out.String())
}
