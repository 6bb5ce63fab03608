//go:build unix

package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
)

func TestUnsupportedKeysOfRedis8(t *testing.T) {
	sh := newShell(t)
	redis := oracle.NodeAt(t, oracle.StartOther(t, "redis-8.8", "--dir", sh.dir, "--appendonly", "yes"))
	for _, line := range []string{"SET plain 1", "VADD vectors VALUES 2 1 2 x", "ARSET array 0 x", "SAVE"} {
		redis.Must(line)
	}
	for input, says := range map[string]string{"dump.rdb": `"vectors" of database 0 (vectorset)`, "appendonlydir": "VADD"} {
		sh.requireOutput(exitFailure, "keys "+input, "not supported (leave it out with --skip)")
		require.Equal(t, "plain\n", sh.ok("keys "+input+" p*"))
		stdout, stderr := sh.exits(0, "keys --skip "+input)
		require.Equal(t, "plain\n", stdout)
		require.Contains(t, stderr, says)
	}
}

func TestNewerFileIsReadWithWarning(t *testing.T) {
	sh := newShell(t)
	sh.write("dump.rdb", "REDIS0099\x00\x01k\x01v\xff"+strings.Repeat("\x00", 8))
	stdout, stderr := sh.exits(0, "keys dump.rdb")
	require.Equal(t, "k\n", stdout)
	require.Equal(t, 1, strings.Count(stderr, "RDB version 99"))
}

func TestExportTellsWhichRedisLoadsStreams(t *testing.T) {
	sh := newShell(t)
	sh.write("q.aof", commands("XADD q IDMP p 1 9999999999999-1 f v", "XADD r 1-1 f v", "XGROUP CREATE r g 0",
		"XREADGROUP GROUP g c STREAMS r >", "XNACK r g FAIL IDS 1 1-1"))
	for _, c := range []struct{ flags, server, warning string }{
		{"", "redis-8.8", "need Redis 8.8"},
		{"--match q", "redis-8.6", "need Redis 8.6"},
		{"--rdb-version 13", "redis-8.6", ""},
		{"--rdb-version 12", "redis-8.0", `left out: the idempotent IDs of a stream, key "q"`},
	} {
		_, stderr := sh.exits(0, "convert q.aof out.rdb "+c.flags)
		require.Contains(t, stderr, c.warning)
		require.Equal(t, c.warning == "", stderr == "", stderr)
		redis := oracle.NodeAt(t, oracle.StartOther(t, c.server, "--dir", sh.dir, "--dbfilename", "out.rdb"))
		require.Equal(t, ":1", redis.Ask("XLEN q"))
	}
}
