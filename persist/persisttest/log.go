package persisttest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/residedb/reside/persist"
)

// TestLog checks that an implementation of persist.Log meets the interface's contract. Each requirement is a
// subtest that continues from the state left by the previous one. Every call to open must return a new Log on the
// same storage, as if opened by a new process.
func TestLog(t *testing.T, open func() persist.Log) {
	p := &logFixture{ctx: t.Context(), open: open}
	for _, c := range logCases() {
		t.Run(c.name, func(t *testing.T) {
			if err := c.check(p); err != nil {
				t.Error(err)
			}
		})
	}
}

type logCase struct {
	name  string
	check func(*logFixture) error
}

// logCases returns the subtests of TestLog. They must run in order against the same storage.
func logCases() []logCase {
	return []logCase{
		{"an empty log has no records", emptyLog},
		{"Append and Sync fail before Begin", notBegun},
		{"Replay returns the appended records", appended},
		{"Replay skips records up to the given position", leftOut},
		{"the log continues after reopening", continuesAfterReopen},
		{"extreme sizes and clocks are preserved", extremes},
		{"a large batch", largeBatch},
		{"a second Begin retains earlier records", begunAgain},
		{"Append rejects a gap", gapless},
		{"Append rejects a duplicate record", twice},
		{"an error from apply stops Replay", applyFails},
		{"a canceled context stops Replay", cancelledReplay},
		{"Size can be called at any time", sizes},
		{"Trim retains later records", trimmed},
		{"random calls", randomCalls},
		{"Begin can skip positions", beginAfterGap},
		{"Replay detects a different history", histories},
		{"Append and Sync fail after Close", closed},
	}
}

const (
	oneHistory   = "00112233445566778899aabbccddeeff"
	otherHistory = "ffeeddccbbaa99887766554433221100"
)

// logFixture holds the log under test and a model of its expected contents.
type logFixture struct {
	ctx     context.Context
	open    func() persist.Log
	history string
	behind  int64 // records[0] follows this position
	trimmed int64 // records up to this position may be missing
	records []persist.Record
	memory  []byte // buffer behind the effects last passed to Append
}

func (p *logFixture) last() int64 { return p.behind + int64(len(p.records)) }

// make creates the next record, with about size bytes of effects, adds it to the records that the log is expected
// to hold, and returns it.
func (p *logFixture) make(size int) persist.Record {
	at := p.last() + 1
	b := fmt.Appendf(nil, "%d of %s: ", at, p.history)
	more := make([]byte, max(size-len(b), 0))
	_, _ = rand.NewChaCha8([32]byte{byte(at), byte(at >> 8)}).Read(more) // never fails
	r := persist.Record{Position: at, Clock: 1_700_000_000_000 + at - at%5*100, Effects: append(b, more...)}
	p.records = append(p.records, r)
	return r
}

// append creates one record for each of the sizes and appends them to l in one batch.
func (p *logFixture) append(l persist.Log, sizes ...int) error {
	n := len(p.records)
	for _, size := range sizes {
		p.make(size)
	}
	return p.lend(l, p.records[n:])
}

// lend appends copies of records to l and then overwrites the copies, to detect a log that retains its arguments.
func (p *logFixture) lend(l persist.Log, records []persist.Record) error {
	lent := make([]persist.Record, len(records))
	p.memory = p.memory[:0]
	for _, r := range records {
		p.memory = append(p.memory, r.Effects...)
	}
	rest := p.memory
	for i, r := range records {
		n := len(r.Effects)
		lent[i] = persist.Record{Position: r.Position, Clock: r.Clock, Effects: rest[:n:n]}
		rest = rest[n:]
	}
	err := l.Append(lent)
	for i := range p.memory {
		p.memory[i] = 0xDB
	}
	clear(lent)
	if err != nil {
		return fmt.Errorf("Append: %w", err)
	}
	return nil
}

// use simulates one process that has a snapshot at the given position: it opens the log, replays it, calls Begin,
// passes the log to the callback do, and closes the log.
func (p *logFixture) use(after int64, do func(persist.Log) error) error {
	l := p.open()
	err := p.replay(l, after)
	if err == nil {
		err = p.begin(l, p.history, p.last())
	}
	if err == nil {
		err = do(l)
	}
	return errors.Join(err, l.Close())
}

// begin calls l.Begin. If the given history ID and position do not continue the existing records, it also clears
// the fixture's list of expected records.
func (p *logFixture) begin(l persist.Log, history string, position int64) error {
	if err := l.Begin(history, position); err != nil {
		return fmt.Errorf("Begin at %d: %w", position, err)
	}
	if history != p.history || position != p.last() {
		p.history = history
		p.behind = position
		p.records = nil
		p.trimmed = position
	}
	return nil
}

// verify reopens the log and checks that replay from several positions yields the expected records.
func (p *logFixture) verify() error {
	for _, after := range []int64{p.trimmed, (p.trimmed + p.last()) / 2, p.last(), p.last() + 5} {
		l := p.open()
		if err := errors.Join(p.replay(l, after), l.Close()); err != nil {
			return err
		}
	}
	return nil
}

// replay calls l.Replay from the given position, and compares the records and the result with those that the
// fixture expects.
func (p *logFixture) replay(l persist.Log, after int64) error {
	want := p.records[min(max(after-p.behind, 0), int64(len(p.records))):]
	n := 0
	found, err := l.Replay(p.ctx, p.history, after, func(r persist.Record) error {
		n++
		if n > len(want) {
			return fmt.Errorf("Replay after position %d applied unexpected record %d", after, r.Position)
		}
		return sameRecord(r, want[n-1])
	})
	if err != nil {
		return fmt.Errorf("Replay after position %d: %w", after, err)
	}
	if n < len(want) {
		return fmt.Errorf("Replay after position %d applied %d records, want %d", after, n, len(want))
	}
	right := persist.Recovery{History: p.history, Position: max(after, p.last()), Records: int64(n)}
	if found.History != right.History || found.Position != right.Position || found.Records != right.Records || found.Torn != 0 || len(found.Repaired) > 0 {
		return fmt.Errorf("Replay after position %d returned %+v, want %+v", after, found, right)
	}
	return nil
}

func sameRecord(got, want persist.Record) error {
	if got.Position == want.Position && got.Clock == want.Clock && bytes.Equal(got.Effects, want.Effects) {
		return nil
	}
	return fmt.Errorf("got record at position %d (clock %d, effects %s), want position %d (clock %d, effects %s)", got.Position, got.Clock,
		abridged(got.Effects), want.Position, want.Clock, abridged(want.Effects))
}
