//go:build unix

package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestRestoreIntoANewVolume checks that restore accepts a directory that contains only lost+found, and that a failed
// restore leaves no files in it.
func TestRestoreIntoANewVolume(t *testing.T) {
	sh := newShell(t)
	sh.write("keys.jsonl", `{"db":63,"key":"k","type":"string","value":"v"}`)
	sh.ok("convert keys.jsonl good")
	whole := sh.read("good")
	sh.write("truncated", whole[:len(whole)-5])
	require.NoError(t, os.MkdirAll(sh.path("volume/lost+found"), 0o700))

	before := sh.files("volume")
	sh.requireOutput(exitFailure, "restore truncated volume", "truncated")
	require.Equal(t, before, sh.files("volume"))

	sh.requireOutput(0, "restore good volume", "restored 1 keys")
	require.Equal(t, "v\n", sh.ok("get volume k --db 63"))
	require.NoDirExists(t, sh.path("volume/.restore"))
	sh.requireOutput(exitFailure, "restore good volume", "is not empty")
}

func TestPastRejectsBaseAfterThePoint(t *testing.T) {
	sh := newShell(t)
	sh.serveFilled()
	sh.requireOutput(0, "backup data base", "position 11")
	sh.requireOutput(exitFailure, "past data out --base base --position 5", "use an older backup")
	require.NoFileExists(t, sh.path("out"))
}

func TestVerifyRejectsOtherFormats(t *testing.T) {
	sh := newShell(t)
	sh.write("keys.jsonl", `{"key":"k","type":"string","value":"v"}`)
	sh.requireOutput(exitNo, "verify keys.jsonl", "keys.jsonl is not a Reside backup")
}
