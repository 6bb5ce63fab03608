package replica

import (
	"time"

	"github.com/residedb/reside/internal/repl"
)

// tally counts the commands of the stream for INFO commandstats. It reads the clock once per transaction.
type tally struct {
	counts *repl.CommandCounts
	name   []byte    // scratch space
	reads  int       // stream.reads at the last call of begin
	mark   time.Time // when the current transaction began
}

// maxNameLen limits the length of a counted name.
const maxNameLen = 32

// begin starts timing a transaction from the primary, for the command statistics. Time spent waiting for the
// connection is not counted.
func (t *tally) begin(in *stream) {
	if t.reads != in.reads || t.mark.IsZero() {
		t.reads = in.reads
		t.mark = time.Now()
	}
}

// end adds the commands of the transaction just applied to the command statistics. The elapsed time is divided
// equally among them.
func (t *tally) end(in *stream) {
	spent := time.Since(t.mark)
	t.mark = t.mark.Add(spent)
	for i := range in.ends {
		argv := in.command(i)
		if len(argv) == 0 {
			continue
		}
		t.name = appendLower(t.name[:0], argv[0])
		switch string(t.name) {
		case "xgroup", "function", "script", "cluster":
			if len(argv) > 1 {
				t.name = appendLower(append(t.name, '|'), argv[1])
			}
		}
		t.counts.Add(t.name, spent/time.Duration(len(in.ends)))
	}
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
