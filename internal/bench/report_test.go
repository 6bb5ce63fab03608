package bench

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var updateFlag = flag.Bool("update", false, "regenerate the documents' figures; with -table, first store the new results in testdata")

// storedDir is the directory of the results from which documents are generated.
const storedDir = "testdata"

// report prints the results of the given number of runs. With -update, it also stores them and regenerates the
// documents.
func report(t *testing.T, name string, r results, turns int) {
	t.Helper()
	require.NotEmpty(t, r.samples, "-contests selects no rows")
	r.about = append(about(), keyValue{"commit", libraryCommit()}, keyValue{"turns", strconv.Itoa(turns)})
	fmt.Println(part(name, r))
	if *updateFlag {
		require.NoError(t, write(filepath.Join(storedDir, name+".txt"), []byte(r.String())))
		p, err := readStored(storedDir)
		require.NoError(t, err)
		require.NoError(t, p.write())
	}
}

// TestReadme checks that the generated sections match the stored results, and that these are from one run.
func TestReadme(t *testing.T) {
	p, err := readStored(storedDir)
	require.NoError(t, err)
	require.NoError(t, p.checkOrigin())
	if *updateFlag {
		require.NoError(t, p.write())
	}
	for _, document := range generatedDocuments() {
		text, err := os.ReadFile(document)
		require.NoError(t, err)
		want, err := fill(string(text), p.parts(document))
		require.NoError(t, err, document)
		requireGenerated(t, document, want, string(text))
		require.Empty(t, regexp.MustCompile(`[\d.]+e\+\d+`).FindString(want), "%s: a figure has an exponent", document)
	}
}

// TestHeadlinesRepeatThePage checks that the measurements page has both figures of each headline.
func TestHeadlinesRepeatThePage(t *testing.T) {
	p, err := readStored(storedDir)
	require.NoError(t, err)
	text, err := os.ReadFile(ownPage)
	require.NoError(t, err)
	for _, h := range p.headlines() {
		for _, peer := range []string{reside, h.bestPeer()} {
			figure := h.figure(peer)
			require.True(t, strings.Contains(string(text), " "+figure+" "), "%s: expected %s", h.title, figure)
		}
	}
}

func TestResultsOfDifferentOriginsAreRejected(t *testing.T) {
	at := func(commit, cpu string) results { return results{about: []keyValue{{"commit", commit}, {"cpu", cpu}}} }
	require.NoError(t, page{ofHandles: at("a", "x"), ofGC: at("a", "x")}.checkOrigin())
	require.Error(t, page{ofHandles: at("a", "x"), ofGC: at("b", "x")}.checkOrigin())
	require.Error(t, page{ofHandles: at("a", "x"), ofGC: at("a", "y")}.checkOrigin())
}

// requireGenerated fails the test at the first line where the file's content got differs from want.
func requireGenerated(t *testing.T, file, want, got string) {
	t.Helper()
	lines := strings.Split(got, "\n")
	for i, line := range strings.Split(want, "\n") {
		require.Less(t, i, len(lines), file)
		require.Equal(t, line, lines[i], "%s:%d; run go test ./internal/bench -run TestReadme -update", file, i+1)
	}
	require.Len(t, lines, strings.Count(want, "\n")+1, file)
}

// about returns the current date and machine as benchmark configuration lines.
func about() []keyValue {
	return []keyValue{
		{"date", time.Now().UTC().Format(time.DateOnly)},
		{"goos", runtime.GOOS},
		{"goarch", runtime.GOARCH},
		{"pkg", "github.com/residedb/reside/internal/bench"},
		{"cpu", procLine("/proc/cpuinfo", "model name")},
		{"cpus", strconv.Itoa(runtime.NumCPU())},
		{"gib", gib(procLine("/proc/meminfo", "MemTotal"))},
		{"go", runtime.Version()},
	}
}

// libraryCommit returns the abbreviated hash of the last commit that changed the library's code, with a "+" if that
// code has uncommitted changes. Adding a peer, a test or a page therefore does not invalidate the other results. It
// returns "?" outside a repository.
func libraryCommit() string {
	library := []string{"--", ":/*.go", ":/*.lua", ":/*.s", ":!/*_test.go", ":!/*/doc.go", ":!/internal/bench"}
	hash, err := exec.Command("git", append([]string{"log", "-1", "--format=%h", "--abbrev=8"}, library...)...).Output()
	if err != nil {
		return "?"
	}
	commit := strings.TrimSpace(string(hash))
	if exec.Command("git", append([]string{"diff", "--quiet", "HEAD"}, library...)...).Run() != nil {
		commit += "+"
	}
	return commit
}

// here describes this machine.
func here() string { return results{about: about()}.machine() }

// procLine returns the value of the named field in a Linux /proc file, or "?" if it is missing.
func procLine(file, name string) string {
	text, _ := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		if k, v, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(k) == name {
			return strings.TrimSpace(v)
		}
	}
	return "?"
}

// gib converts a size such as "1024 kB" to whole GiB. It returns "?" if the size is malformed.
func gib(kB string) string {
	n, err := strconv.Atoi(strings.TrimSuffix(kB, " kB"))
	if err != nil {
		return "?"
	}
	return strconv.Itoa((n + 1<<19) >> 20)
}

// roundTrip formats samples in Go's benchmark format and parses them back.
func roundTrip(t *testing.T, all []sample) results {
	t.Helper()
	r, err := parseResults([]byte(results{about(), all}.String()), "text")
	require.NoError(t, err)
	require.Equal(t, about(), r.about)
	require.Len(t, r.samples, len(all))
	return r
}
