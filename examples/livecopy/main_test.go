package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
)

func TestRun(t *testing.T) {
	server := oracle.NodeAt(t, oracle.StartRedis(t, "--repl-diskless-sync", "no"))
	var out strings.Builder
	require.ErrorContains(t, run(t.Context(), server.Addr, "", &out), `no sorted set "leaderboard"`)

	server.Must("ZADD leaderboard 310 ada 450 cy")
	require.NoError(t, run(t.Context(), server.Addr, "", &out))
	require.Regexp(t, `1\. cy +450\n 2\. ada +310\nA score from the copy: .*s\nA score from the server: .*s\n`, out.String())
	t.Log(out.String())
}
