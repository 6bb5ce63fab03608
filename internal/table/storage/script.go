package storage

import (
	"cmp"
	"context"
	"crypto/sha1"
	_ "embed"
	"encoding/hex"
	"errors"
	"slices"
	"strconv"
	"sync"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// This file runs a step on a server, without a transaction.
//
// The step runs in this process. A read returns its last known result or, failing that, guesses that nothing is
// stored. One script then repeats all reads, and applies the step's writes if each has the result that the step saw.
// Otherwise it returns the true results, on which the step runs again. An insertion thus takes one round trip and a
// replacement two, and two steps conflict only if one changes the result of a read of the other.

//go:embed table.lua
var scriptSourceText string

// The flags make a server refuse the script as a whole if it is a replica, or if it is full and the script adds data.
var (
	readScript   = newScript("#!lua flags=no-writes", true)
	shrinkScript = newScript("#!lua flags=allow-oom", false)
	growScript   = newScript("#!lua", false)
)

func newScript(shebang string, readOnly bool) func() *command.Lua {
	return sync.OnceValue(func() *command.Lua {
		s := command.NewLua(shebang + "\n" + scriptSourceText)
		s.ReadOnly = readOnly
		s.Timed = true
		return s
	})
}

// A read identifies one of the reads that table.lua implements.
type read struct {
	kind      string
	low, high string // low is also the name of a field
	limit     int
	unguarded bool // a user's transaction keeps the first result, and does not conflict if it changes
}

// The reads of the header.
var (
	schemaRead = read{kind: "field", low: string(schemaField)}
	markerRead = read{kind: "forward", low: string(rune(Meta)), high: string(rune(Meta + 1)), limit: 1}

	// expiryRead is not a condition, because every write with a TTL may change its result. It needs no guard either,
	// because an expiration time that another client sets is after the transaction's time.
	expiryRead = read{kind: "forward", low: string(rune(Expiry)), high: string(rune(Expiry + 1)), limit: 1, unguarded: true}
)

// An answer is the result of a read.
type answer struct {
	read
	values [][]byte
	trip   int // the round trip that has returned or confirmed values; 0 for a guess
	run    int // the last run of a step that has used it

	// In a user's transaction, an answer that a step has relied on is pinned: it holds from then on, because either a
	// guard or a watch makes the transaction conflict if it changes.
	pinned bool
	kept   bool // it stays after the end of the call
}

// A scriptSource serves reads from the answers of a server.
type scriptSource struct {
	tx      *Tx
	answers map[read]*answer
	trip    int  // the number of the latest round trip
	current bool // that round trip was made for the running step

	// The state of the running step.
	mode        Mode
	firstRun    int
	conflicts   command.Backoff
	unconfirmed error // of the last round trip, if too few replicas have confirmed it

	// The state of one run of a step.
	run        int
	used       []*answer
	guessed    bool  // a result or the time may be out of date
	needsTime  bool  // the writes depend on a time that is not known
	validUntil int64 // the earliest expiration time that was taken to be in the future, or 0
}

// beginScript starts a step on a server.
func (tx *Tx) beginScript(mode Mode) {
	tx.script.begin(tx, mode)
	tx.source = &tx.script
}

func (s *scriptSource) commit(ctx context.Context, err error) (again bool, _ error) {
	if s.shrink(err != nil) {
		s.beginRun()
		s.firstRun++ // the discarded run is not a conflict
		return true, nil
	}
	writes := err == nil && !s.tx.isEmpty()
	if !writes && !s.guessed {
		return false, cmp.Or(err, s.unconfirmed)
	}

	if err := s.pace(ctx); err != nil {
		return false, err
	}
	committed, err := s.send(ctx, writes && !s.needsTime)

	// The error for too few replicas says that the step has run, so it must not end one that has yet to write.
	if committed || (err != nil && !command.Unconfirmed(err)) {
		return false, err
	}
	s.unconfirmed = err
	s.beginRun()
	return true, nil
}

// pace is called before each round trip. Without other clients a step needs at most two, so further ones are conflicts.
func (s *scriptSource) pace(ctx context.Context) error {
	if s.run-s.firstRun < 2 {
		return nil
	}
	return s.conflicts.Wait(ctx)
}

// begin prepares s for the first run of a step. The answers for earlier steps become guesses.
func (s *scriptSource) begin(tx *Tx, mode Mode) {
	s.beginRun()
	s.tx = tx
	s.current = false
	s.mode = mode
	s.firstRun = s.run
	s.conflicts = command.Backoff{}
	s.unconfirmed = nil
	if s.answers != nil {
		return
	}

	s.answers = map[read]*answer{}
	tx.time = 0 // it may be that of a cluster node's copy
	if schema := tx.table.schema.Load(); schema != nil && *schema != nil {
		s.answer(schemaRead).values = [][]byte{*schema}
		s.answer(markerRead).values = [][]byte{marker}
	}
}

func (s *scriptSource) beginRun() {
	s.run++
	s.used = s.used[:0]
	s.guessed = false
	s.needsTime = false
	s.validUntil = 0
}

func (s *scriptSource) answer(r read) *answer {
	a := s.answers[r]
	if a == nil {
		a = &answer{read: r}
		s.answers[r] = a
	}
	return a
}

// ask returns the known or guessed result of r, and makes r a part of the next round trip.
func (s *scriptSource) ask(r read) [][]byte {
	a := s.answer(r)
	if a.run != s.run {
		a.run = s.run
		s.used = append(s.used, a)
	}
	isFresh := s.current && a.trip == s.trip
	if !isFresh && !a.pinned {
		s.guessed = true
	}
	return a.values
}

// first returns the first string of the result of r, or nil.
func (s *scriptSource) first(r read) []byte {
	if values := s.ask(r); len(values) > 0 {
		return values[0]
	}
	return nil
}

func (s *scriptSource) number(r read) int64 {
	n, _ := strconv.ParseInt(string(s.first(r)), 10, 64) // the guess is 0
	return n
}

func (s *scriptSource) header() header {
	return header{
		schema:     s.first(schemaRead),
		marked:     slices.Equal(s.first(markerRead), marker),
		nextExpiry: deadlineOf(s.first(expiryRead)),
	}
}

func (s *scriptSource) field(name []byte) []byte {
	return s.first(read{kind: "field", low: string(name)})
}

func (s *scriptSource) records(buf *recordBuffer, members [][]byte) [][]byte {
	return s.tx.firstRecord(buf, members)
}

// firstRecord implements source.records on a server. It reads only one record, because each read becomes a part of the
// next request, and the step may not need the others.
func (tx *Tx) firstRecord(buf *recordBuffer, members [][]byte) [][]byte {
	fields := tx.recordFields(members, buf[:1])
	fields[0] = tx.Field(fields[0])
	return fields
}

func (s *scriptSource) numFields() int64 { return s.number(read{kind: "fields"}) }

func (s *scriptSource) count(low, high []byte) int64 {
	return s.number(read{kind: "count", low: string(low), high: string(high)})
}

func (s *scriptSource) members(dst [][]byte, span Span) [][]byte {
	r := read{kind: "forward", low: string(span.Low), high: string(span.High), limit: span.Limit, unguarded: span.unguarded}
	if span.Reverse {
		r.kind = "reverse"
	}
	if span.Prefetch || span.forRecords {
		r.kind += "+"
	}
	return append(dst, s.ask(r)...)
}

func (s *scriptSource) last(span Span) []byte {
	r := read{kind: "last forward", low: string(span.Low), high: string(span.High), limit: span.Limit, unguarded: true}
	if span.Reverse {
		r.kind = "last reverse"
	}
	return s.first(r)
}

func (s *scriptSource) now() int64 {
	if !s.current {
		s.needsTime = true
	}
	return s.tx.time
}

func (s *scriptSource) expired(deadline int64) bool {
	// An old reading of the clock is good enough, because the script checks validUntil.
	if deadline <= s.tx.time {
		return true
	}
	s.validUntil = earliest(s.validUntil, deadline)
	return false
}

// send makes one round trip with the reads of the last run and, if withWrites is set, its writes.
func (s *scriptSource) send(ctx context.Context, withWrites bool) (committed bool, err error) {
	tx := s.tx
	args := s.appendReads(nil)
	if withWrites {
		args = appendWrites(args, &tx.batch)
	}
	script := readScript
	switch {
	case withWrites && s.mode&Grows != 0:
		script = growScript
	case s.mode&Writes != 0:
		script = shrinkScript
	}

	options := command.EvalOptions{Stale: s.mode&Stale != 0, FailsOnReplica: s.mode&Optional != 0}
	v, err := command.Eval(ctx, tx.target, script(), tx.keys[:], args, options)
	if err != nil && !command.Unconfirmed(err) {
		return false, convertError(err)
	}
	s.receive(v)
	return v.At(0).N == 1, err
}

func (s *scriptSource) appendReads(args [][]byte) [][]byte {
	args = append(args, formatInt(s.validUntil), formatInt(int64(len(s.used))))
	for _, a := range s.used {
		args = append(args, []byte(a.kind), []byte(a.low), []byte(a.high), formatInt(int64(a.limit)), a.expected())
	}
	return args
}

// expected returns the digest that table.lua compares with that of the read's result.
func (a *answer) expected() []byte {
	switch {
	case a.read == expiryRead, a.read == lastKeyRead:
		return []byte("*")
	case len(a.values) == 0:
		return []byte{}
	}
	h := sha1.New()
	for _, v := range a.values {
		h.Write(v)
	}
	return hex.AppendEncode(nil, h.Sum(nil))
}

// maxArguments limits the length of a command in the script, because Lua's stack holds 8,000 values. It is even, so
// that pairs stay whole.
const maxArguments = 1000

func appendWrites(args [][]byte, b *batch) [][]byte {
	b.eachCommand(func(name string, key int, operands [][]byte) {
		args = append(args, []byte(name), formatInt(int64(key+1)), formatInt(int64(len(operands))))
		args = append(args, operands...)
	})
	return args
}

// eachCommand calls f with the commands that make the writes of b. key is an index into Tx.keys.
func (b *batch) eachCommand(f func(name string, key int, operands [][]byte)) {
	inChunks := func(name string, key int, operands [][]byte) {
		for chunk := range slices.Chunk(operands, maxArguments) {
			f(name, key, chunk)
		}
	}

	if b.drop {
		f("UNLINK", orderKey, nil)
		f("UNLINK", recordsKey, nil)
	}
	inChunks("ZREM", orderKey, b.removed)
	inChunks("HDEL", recordsKey, b.deleted)
	zero := []byte("0")
	scored := make([][]byte, 0, 2*len(b.added))
	for _, member := range b.added {
		scored = append(scored, zero, member)
	}
	inChunks("ZADD", orderKey, scored)
	inChunks("HSET", recordsKey, b.pairs)
	if b.increment != 0 {
		f("HINCRBY", recordsKey, [][]byte{counterField, formatInt(b.increment)})
	}
	if b.minCounter != 0 {
		f(raiseCommand, recordsKey, [][]byte{counterField, formatInt(b.minCounter)})
	}
}

func formatInt(n int64) []byte { return strconv.AppendInt(nil, n, 10) }

// receive records the script's reply outside a transaction.
func (s *scriptSource) receive(v reply.Value) {
	tx := s.tx
	tx.counter, _ = strconv.ParseInt(string(v.At(3).Text), 10, 64) // it is empty without an increment

	// A read keeps its first time. Otherwise the spans that it derives from the time would change with each round trip.
	if !s.current || s.mode&Writes != 0 {
		tx.time = timeOf(v)
	}
	s.receiveAnswers(v)
	if tx.increment != 0 {
		tx.lastID = tx.readLastID()
	}

	changesSchema := tx.drop || tx.schema != nil
	if changesSchema && v.At(0).N == 1 {
		tx.table.setSchema(tx.schema)
	}
	tx.nextExpiry = deadlineOf(s.first(expiryRead))
}

// timeOf returns the server's time in the script's reply.
func timeOf(v reply.Value) int64 { return v.At(4).N }

// receiveAnswers records the results of the reads in the script's reply. It returns a pinned answer that has changed, or
// nil if there is none.
func (s *scriptSource) receiveAnswers(v reply.Value) (changed *answer) {
	s.trip++
	s.current = true
	for i, a := range s.used {
		a.trip = s.trip
		switch result := v.At(1).At(i); {
		case result.Kind != reply.Array: // it is as expected
		case !a.pinned:
			a.values = reply.Bulks.Get(result)
		case !a.unguarded:
			changed = a
		}
	}
	for pair := range slices.Chunk(v.At(2).Elems, 2) {
		a := s.answer(read{kind: "field", low: string(pair[0].Text)})
		if a.pinned {
			continue
		}
		a.values = nil
		if value := pair[len(pair)-1]; value.Kind == reply.String {
			a.values = [][]byte{value.Text}
		}
		a.trip = s.trip
	}
	s.tx.table.setSchema(s.first(schemaRead))
	return changed
}

// setSchema sets the guess for the stored schema.
func (t *Table) setSchema(schema []byte) {
	if known := t.schema.Load(); known == nil || !slices.Equal(*known, schema) {
		t.schema.Store(&schema)
	}
}

// convertError returns the store's error for a server's refusal of a script, whose text differs between versions.
func convertError(err error) error {
	var refusal arg.Error
	if !errors.As(err, &refusal) {
		return err
	}
	switch refusal.Code {
	case "OOM":
		return engine.ErrNoMemory
	case "READONLY":
		return engine.ErrReplica
	case "WRONGTYPE":
		return engine.ErrWrongType
	}
	return err
}

// Denied reports whether err is a server's refusal for lack of permission.
func Denied(err error) bool {
	var refusal arg.Error
	return errors.As(err, &refusal) && refusal.Code == "NOPERM"
}
