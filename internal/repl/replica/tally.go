package replica

import (
	"time"

	"github.com/residedb/reside/internal/repl"
)

// tally counts the commands of the stream for INFO commandstats. It reads the clock once per transaction, or once for
// several consecutive calls of one command.
type tally struct {
	counts *repl.CommandCounts
	name   []byte    // the name under which the last command is counted
	word   []byte    // its first word, or empty if that does not determine the name
	calls  int64     // the calls of that command that are not in counts yet
	reads  int       // stream.reads at the last call of begin
	mark   time.Time // when those calls, or else the current transaction, began
}

// maxNameLen limits the length of a counted name.
const maxNameLen = 32

// begin starts timing a transaction from the primary, whose last command is argv. Time spent waiting for the
// connection is not counted.
func (t *tally) begin(in *stream, argv [][]byte) {
	if len(in.ends) > 1 || len(argv) == 0 || string(argv[0]) != string(t.word) {
		t.flush()
		t.word = t.word[:0]
	}
	if t.reads != in.reads || t.mark.IsZero() {
		t.reads = in.reads
		t.mark = time.Now()
	}
}

// end counts the commands of the transaction just applied. The elapsed time is divided equally among them.
func (t *tally) end(in *stream) {
	if len(in.ends) > 1 {
		spent := t.lap() / time.Duration(len(in.ends))
		for i := range in.ends {
			if t.setName(in.command(i)) {
				t.counts.Add(t.name, 1, spent)
			}
		}
		return
	}

	if len(t.word) > 0 || t.setName(in.command(0)) {
		t.calls++
	}

	// The next read may block, and the statistics must not lag behind meanwhile.
	if len(in.ahead) == 0 || len(t.word) == 0 {
		t.flush()
	}
}

// flush adds the pending calls to the command statistics.
func (t *tally) flush() {
	if t.calls > 0 {
		t.counts.Add(t.name, t.calls, t.lap())
		t.calls = 0
	}
}

// lap returns the time since t.mark, and moves the mark to the present.
func (t *tally) lap() time.Duration {
	spent := time.Since(t.mark)
	t.mark = t.mark.Add(spent)
	return spent
}

// setName sets t.name and t.word for the command argv. It reports false for an empty line.
func (t *tally) setName(argv [][]byte) bool {
	t.word = t.word[:0]
	if len(argv) == 0 {
		return false
	}
	t.name = appendLower(t.name[:0], argv[0])
	switch string(t.name) {
	case "xgroup", "function", "script", "cluster":
		if len(argv) > 1 {
			t.name = appendLower(append(t.name, '|'), argv[1])
		}
	default:
		t.word = append(t.word, argv[0][:len(t.name)]...)
	}
	return true
}

func appendLower(dst, word []byte) []byte {
	for _, c := range word[:min(len(word), maxNameLen)] {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		dst = append(dst, c)
	}
	return dst
}
