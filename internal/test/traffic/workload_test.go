package traffic

import (
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

const maxValue = 4 << 20

// marker starts the argument of the ECHO before each case, to locate a difference in the replies.
const marker = "case: "

// A workload is a list of commands for one connection. Its replies depend only on the commands, if the
// store has a fixed seed and a stopped clock.
type workload struct {
	commands [][]string

	r     *rand.Rand
	noise string // values are substrings of it
	table *command.Table
}

func newWorkload(r *rand.Rand) *workload {
	noise := make([]byte, 0, 2*maxValue)
	for len(noise) < cap(noise) { // random bytes, with runs that compress or look like the protocol
		n := r.Uint64()
		if n%16 == 0 {
			noise = append(noise, "\r\n*1\r\n$3"...)
			continue
		}
		for range 8 {
			noise, n = append(noise, byte(n)), n>>8
		}
	}
	return &workload{r: r, noise: string(noise), table: command.NewTable(command.Defs())}
}

func (w *workload) add(words ...string) { w.commands = append(w.commands, words) }

// take returns the commands that were added since the last call.
func (w *workload) take() (commands [][]string) {
	commands, w.commands = w.commands, nil
	return commands
}

// value returns a value of log-normal size: half are under 150 bytes, and one in fifty is over 64 KiB.
func (w *workload) value() string {
	return w.valueOf(int(min(max(math.Exp(5+3*w.r.NormFloat64()), 1), maxValue)))
}

func (w *workload) valueOf(size int) string { return w.noise[w.r.IntN(maxValue):][:size] }

// addWrite adds a command that stores values and cannot fail, and returns a command that reads them.
func (w *workload) addWrite() (read []string) {
	kind, n := w.r.IntN(7), strconv.Itoa(w.r.IntN(40))
	key := fmt.Sprintf("sized:%d:%s", kind, n)
	switch kind {
	case 0:
		w.add("APPEND", key, w.value())
		return []string{"GETRANGE", key, "-100000", "-1"}
	case 1:
		w.add("RPUSH", key, w.value(), w.value())
		return []string{"LRANGE", key, "-2", "-1"}
	case 2:
		field := w.value()
		w.add("HSET", key, field, w.value())
		return []string{"HGET", key, field}
	case 3:
		member := w.value()
		w.add("SADD", key, member, n)
		return []string{"SISMEMBER", key, member}
	case 4:
		w.add("ZADD", key, strconv.Itoa(w.r.IntN(100)), w.value())
		return []string{"ZRANGE", key, "0", "1", "WITHSCORES"}
	case 5:
		w.add("XADD", key, "1-*", "field", w.value())
		return []string{"XREVRANGE", key, "+", "-", "COUNT", "1"}
	}
	key += w.valueOf(w.r.IntN(400))
	w.add("SET", key, w.value())
	return []string{"GET", key}
}

// addWrites adds n writes, one of them of several megabytes.
func (w *workload) addWrites(n int) {
	huge := w.r.IntN(n)
	for i := range n {
		if w.addWrite(); i == huge {
			w.add("SET", "sized:huge", w.valueOf(maxValue/2+w.r.IntN(maxValue/2)))
		}
	}
}

// addBursts adds n commands that make a reader grow its buffer, each followed by many small ones
// that make it release the buffer again.
func (w *workload) addBursts(n int) {
	for range n {
		w.add("SET", "burst", w.valueOf(32<<10+w.r.IntN(128<<10)))
		for range w.r.IntN(200) {
			w.add("SET", "burst", w.valueOf(w.r.IntN(500)))
		}
		w.add("GET", "burst")
	}
}

// addScripts adds the cases of all scripts in random order, or some of them under -short. Writes of mixed
// sizes are added between the cases, and some arguments are replaced by such values.
func (w *workload) addScripts(t *testing.T) {
	cases := scriptCases(t)
	w.r.Shuffle(len(cases), func(i, j int) { cases[i], cases[j] = cases[j], cases[i] })
	for _, c := range cases[:testenv.Short(len(cases), len(cases)/5)] {
		w.add("ECHO", marker+c.Name+"\n")
		w.add("FLUSHDB")
		if w.r.IntN(2) == 0 {
			w.add("HELLO", "3")
		}
		for _, step := range c.Steps {
			w.addStep(step.Send)
		}
		w.add("RESET")
		w.add("SELECT", strconv.Itoa(1+w.r.IntN(3)))
		w.add(w.addWrite()...)
		w.add("SELECT", "0")
	}
	w.addWrites(20)
}

func scriptCases(t *testing.T) (cases []oracle.Case) {
	paths, err := filepath.Glob("../../command/testdata/*.script")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range append(paths, "../../server/testdata/eval.script", "../../server/testdata/function.script") {
		f, err := oracle.Parse(path)
		require.NoError(t, err)
		cases = append(cases, f.Cases...)
	}
	return cases
}

// Commands that are left out, because they end or stall the connection, or change the server's settings.
const excluded = "quit, client kill, client pause, client reply, config set, debug, pfselftest"

// Commands that are sent with their replies turned off, because those vary from run to run.
const muted = "info, time, client list, client info, memory stats, memory doctor, memory malloc-stats, config get, " +
	"pubsub channels, pubsub shardchannels"

// listed reports whether a command or subcommand is in a list of names.
func listed(list string, words []string) bool {
	names := strings.Split(list, ", ")
	return slices.Contains(names, strings.ToLower(words[0])) ||
		len(words) > 1 && slices.Contains(names, strings.ToLower(words[0]+" "+words[1]))
}

// addStep adds a command of a script.
func (w *workload) addStep(words []string) {
	if len(words) == 0 || listed(excluded, words) {
		return
	}
	if listed(muted, words) {
		w.add("DISCARD")
		w.add("CLIENT", "REPLY", "SKIP")
		w.add(words...)
		return
	}
	if len(words) > 2 && w.r.IntN(8) == 0 {
		words = slices.Clone(words)
		words[2+w.r.IntN(len(words)-2)] = w.value()
	}
	if n := w.table.Find(strings.ToLower(words[0])); n != nil && n.Meta().Flags.Has(command.Blocking) {
		w.add("MULTI") // blocking commands do not block inside MULTI
		w.add(words...)
		w.add("EXEC")
		return
	}
	w.add(words...)
}

// encode returns the commands in RESP encoding.
func encode(commands ...[]string) (b []byte) {
	for _, words := range commands {
		b = fmt.Appendf(b, "*%d\r\n", len(words))
		for _, word := range words {
			b = fmt.Appendf(b, "$%d\r\n", len(word))
			b = append(append(b, word...), "\r\n"...)
		}
	}
	return b
}
