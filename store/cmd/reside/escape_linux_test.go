package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// hostile is a string with ESC, DEL, CSI, a bidirectional override and an isolate between printable characters.
const hostile = "é\x1b[2J\x7f\u009b31m\u202ea\u2066😀"

const controls = "[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\u009f\u202a-\u202e\u2066-\u2069]"

func newHostileShell(t *testing.T) *shell {
	sh := newShell(t)
	var aof strings.Builder
	for _, command := range [][]string{{"SET", "string", hostile}, {"SADD", "set", hostile}, {"HSET", hostile, hostile, "v"}} {
		fmt.Fprintf(&aof, "*%d\r\n", len(command))
		for _, word := range command {
			fmt.Fprintf(&aof, "$%d\r\n%s\r\n", len(word), word)
		}
	}
	sh.write("in.aof", aof.String())
	sh.write("empty.jsonl", "")
	sh.write("bad.conf", `"`+hostile+`" 1`)
	sh.write("bad.aof", fmt.Sprintf("*1\r\n$%d\r\n%s\r\n", len(hostile), hostile))
	return sh
}

// onTerminal runs a command with a terminal as its output and returns the output.
func (sh *shell) onTerminal(line string) string {
	screen, tty := terminal(sh.T)
	cmd := sh.command(line)
	cmd.Stdout, cmd.Stderr = tty, tty
	require.NoError(sh, errors.Join(cmd.Start(), tty.Close()))
	shown, _ := io.ReadAll(screen) // until the other end is closed
	_ = cmd.Wait()
	return string(shown)
}

func TestNoControlCharactersOnTerminal(t *testing.T) {
	sh, quoted := newHostileShell(t), `"`+hostile+`"`
	for _, line := range []string{
		"serve bad.conf --dry-run", "serve --dry-run --dir " + quoted, "get in.aof string", "get in.aof set", "keys in.aof",
		"summary in.aof", "diff in.aof empty.jsonl", "convert in.aof -", "convert in.aof - --as rdb", "convert in.aof - --as backup",
		"check bad.aof", "keys bad.aof", "keys " + quoted, "help " + quoted, `keys "--` + hostile + `"`,
	} {
		for _, flag := range []string{"", "--json "} {
			shown := sh.onTerminal(flag + line)
			require.NotEmpty(t, shown, "%q", flag+line)
			require.NotRegexp(t, controls, shown, "%q", flag+line)
		}
	}
	require.Contains(t, sh.onTerminal("convert in.aof - --as rdb"), "not written to a terminal")
}

func TestEscapingKeepsData(t *testing.T) {
	sh := newHostileShell(t)
	require.Equal(t, hostile+"\n", sh.ok("get in.aof string"))

	out := sh.ok("get in.aof set")
	require.NotRegexp(t, controls, out)
	var members []string
	require.NoError(t, json.Unmarshal([]byte(out), &members))
	require.Equal(t, []string{hostile}, members)

	sh.ok("convert in.aof out.jsonl")
	sh.ok("diff in.aof out.jsonl")

	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	require.NoError(t, err)
	defer func() { _ = null.Close() }()
	cmd := sh.command("convert in.aof - --as rdb")
	cmd.Stdout = null
	require.NoError(t, cmd.Run())
}

func TestGetDecodesMessagePackOnTerminal(t *testing.T) {
	sh := newShell(t)
	sh.write("a.aof", commands(`SET s "\x81\xa4Name\xa2A\x1b"`))
	require.Contains(t, sh.onTerminal("get a.aof s"), `{"Name":"A\u001b"}`)
	require.Contains(t, sh.onTerminal("get a.aof s --json"), "base64")
	require.NotContains(t, sh.onTerminal("get a.aof s --decode=false"), "{")
}
