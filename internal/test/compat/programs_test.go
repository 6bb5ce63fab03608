//go:build !race && !invariants

// The programs are built without the race detector and the invariants tag, so these tests need to run only once.

package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
)

// TestPrograms runs the current programs with the command lines of released versions.
func TestPrograms(t *testing.T) {
	testenv.SkipShort(t, "builds eight programs")
	programs := []string{"./store/cmd/reside"}
	for _, name := range []string{"backup", "cache", "dump", "fake", "livecopy", "pipeline", "server"} {
		programs = append(programs, "./examples/"+name)
	}
	buildPrograms(t, programs)
	eachVersion(t, map[string]func(k release, t *testing.T){
		"flags":        release.flags,
		"reside":       release.reside,
		"reside serve": release.serve,
		"backup": func(k release, t *testing.T) {
			dir, to := k.copyDirectory(t), filepath.Join(t.TempDir(), "new.backup")
			v, err := store.Verify(t.Context(), dir)
			require.NoError(t, err)
			last := fmt.Sprint(v.Position - 1)

			require.Contains(t, k.run(t, "backup", "verify", "-dir", dir), "all is well")
			require.Contains(t, k.run(t, "backup", "verify", filepath.Join(k.dir, "store.backup")), "all is well")
			require.Regexp(t, "SwapDB db3|three:zcopy", k.run(t, "backup", "log", "-dir", dir, "-after", last))
			k.run(t, "backup", "take", "-dir", dir, "-o", to)
			k.requireFileContent(t, to, k.content)
			k.run(t, "backup", "past", "-dir", dir, "-position", last, "-o", to)
			k.requireFileContent(t, to, k.beforeLast())

			restored := filepath.Join(t.TempDir(), "restored")
			k.run(t, "backup", "restore", "-dir", restored, filepath.Join(k.dir, "store.backup"))
			k.run(t, "backup", "take", "-dir", restored, "-o", to)
			k.requireFileContent(t, to, k.content)
		},
		"dump": func(k release, t *testing.T) {
			lines, to := filepath.Join(t.TempDir(), "content.jsonl"), t.TempDir()
			require.NoError(t, os.WriteFile(lines, []byte(k.content), 0o600))
			backup := filepath.Join(k.dir, "store.backup")
			for _, from := range []string{lines, backup, filepath.Join(k.dir, "store.rdb")} {
				for _, name := range []string{"new.jsonl", "new.backup", "new.rdb"} {
					want := backup
					if from == lines || name == "new.jsonl" { // reading JSON drops pending messages whose entries are deleted
						want = lines
					}
					k.run(t, "dump", "convert", from, filepath.Join(to, name))
					require.Empty(t, k.run(t, "dump", "diff", want, filepath.Join(to, name)))
				}
			}
			require.Contains(t, k.run(t, "dump", "summary", "-top", "1", lines), "biggest")
		},
	})
}

// flagLine matches the flags in a line of a program's help: their names, each with the name of its value if it has one.
var flagLine = regexp.MustCompile(`(?m)^ {2,3}(-\S+(?: [^\s-]\S*)?(?: -\S+(?: [^\s-]\S*)?)*)`)

// flagsIn returns the flags in a program's help. A flag that takes a value has "=" appended.
func flagsIn(help string) (flags []string) {
	for _, m := range flagLine.FindAllStringSubmatch(help, -1) {
		for word := range strings.FieldsSeq(strings.ReplaceAll(m[1], ",", "")) {
			if word[0] == '-' {
				flags = append(flags, word)
			} else {
				flags[len(flags)-1] += "="
			}
		}
	}
	return flags
}

// flags checks that every released command still has its flags.
func (k release) flags(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(k.dir, "flags.txt"))
	require.NoError(t, err)
	for _, call := range strings.Split(string(text), "$ ")[1:] {
		command, then, _ := strings.Cut(call, "\n")
		args := strings.Fields(command)
		now, err := exec.Command(filepath.Join(k.bin, args[0]), args[1:]...).CombinedOutput()
		if args[0] == "reside" { // some of the examples fail after -h
			require.NoError(t, err, command)
			require.Contains(t, string(now), strings.TrimSuffix(command, "-h")+"- ", "a released command must still exist")
		}
		require.NotEmpty(t, flagsIn(then), command)
		require.Subset(t, flagsIn(string(now)), flagsIn(then), command)
	}
}
