package storage

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/engine"
)

// This file runs a step in a user's transaction on a server.
//
// The step reads as it does outside a transaction, but each result that it relies on becomes a guard, which the commit
// checks. Its writes are queued for the commit, and are laid over the server's data for later steps. The transaction
// thus conflicts only with writers of the records and ranges that it has read.

// maxGuards is the number of guards from which a transaction watches the table's keys instead. That bounds its memory
// and the work of its commit.
const maxGuards = 1024

// maxClockAge is the age from which a reading of the server's clock is too old for a new TTL.
const maxClockAge = 10 * time.Millisecond

// A draft is the state of a table in one attempt of a transaction.
type draft struct {
	server scriptSource
	guards int

	time   int64     // the server's time at the first read, with which TTLs are compared
	latest int64     // its time at the latest read
	readAt time.Time // when that was, by the local clock

	// The transaction's writes.
	dropped        bool              // the server's data is gone
	fields         map[string][]byte // nil for a deleted field
	added, removed zset.ZSet         // members that the server lacks, and members that it has
}

// draftOf returns the draft of the table with the given keys in the transaction g.
func draftOf(g command.Guarder, keys [2]engine.Key) (*draft, error) {
	if _, err := g.State(keys[orderKey]); err != nil {
		return nil, err
	}
	state, err := g.State(keys[recordsKey])
	if err != nil {
		return nil, err
	}
	if *state == nil {
		*state = &draft{fields: map[string][]byte{}}
	}
	return (*state).(*draft), nil
}

// IsUnwatched reports whether tx is in a transaction on a server to which another client's increment of the counter
// makes no difference.
func (tx *Tx) IsUnwatched() bool {
	g, ok := tx.target.Remote.(command.Guarder)
	if !ok || tx.target.Tx.Check(Writes.needs()) != nil || g.Watches(tx.keys[recordsKey]) {
		return false
	}
	d, err := draftOf(g, tx.keys)
	return err == nil && !d.dropped && !d.dependsOnCounter()
}

// CanIndexOutside reports whether tx is in a transaction on a server whose pending records can be indexed by calls
// outside it. Such calls do not see the schema or the pending records that the transaction has written.
func (tx *Tx) CanIndexOutside() bool {
	if tx.draft == nil || !tx.IsUnwatched() {
		return false
	}
	_, changedSchema := tx.draft.fields[string(schemaField)]
	low, high := tx.Bounds(Pending, "", "")
	return !changedSchema && countLex(&tx.draft.added, low, high) == 0
}

// beginDraft starts a step in a user's transaction on a server.
func (tx *Tx) beginDraft(ctx context.Context, mode Mode) error {
	if err := tx.target.Tx.Check(mode.needs()); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	tx.target.Tx.NoteSync(ctx, mode.needs())
	g := tx.target.Remote.(command.Guarder)
	d, err := draftOf(g, tx.keys)
	if err != nil {
		return err
	}
	if d.guards >= maxGuards {
		if err := g.WatchKeys(ctx, tx.keys[:]); err != nil {
			return err
		}
	}

	d.server.begin(tx, mode)
	tx.draft = d
	tx.source = d
	tx.time = d.time
	return nil
}

func (d *draft) commit(ctx context.Context, err error) (again bool, _ error) {
	s := &d.server
	tx := s.tx
	g := tx.target.Remote.(command.Guarder)
	if err == nil {
		d.resolveCounter(tx)
	}
	if !s.guessed && !s.needsTime {
		d.pin(g, tx.keys) // an error depends on the reads too
		if err == nil {
			d.apply(g, tx)
		}
		return false, err
	}

	if err := s.pace(ctx); err != nil {
		return false, err
	}
	if err := d.fetch(ctx, g, tx.keys[:]); err != nil {
		return false, err
	}
	s.beginRun()
	tx.time = d.time
	return true, nil
}

// fetch makes one round trip with the reads of the last run.
func (d *draft) fetch(ctx context.Context, g command.Guarder, keys []engine.Key) error {
	tx := d.server.tx
	var items []command.Item
	for _, a := range d.server.used {
		isHeader := a.read == schemaRead || a.read == markerRead
		if !a.pinned && !a.unguarded && !isHeader {
			items = append(items, tx.itemOf(a.read))
		}
	}
	g.AwaitTurn(ctx, items)

	v, err := g.EvalUnwatched(ctx, readScript(), keys, d.server.appendReads(nil))
	if err != nil {
		return convertError(err)
	}
	if changed := d.server.receiveAnswers(v); changed != nil {
		return g.Conflict(tx.itemOf(changed.read))
	}
	d.latest = timeOf(v)
	d.readAt = time.Now()
	if d.time == 0 {
		d.time = d.latest
	}
	return nil
}

// pin pins the answers that the last run has used.
func (d *draft) pin(g command.Guarder, keys [2]engine.Key) {
	watched := g.Watches(keys[recordsKey]) && g.Watches(keys[orderKey])
	for _, a := range d.server.used {
		if a.pinned {
			continue
		}
		a.pinned = true
		a.kept = !watched || a.read == schemaRead || a.read == markerRead || a.read == expiryRead
		if !watched && !a.unguarded {
			d.guards++
			g.Guard(a.command(keys), a.values, d.server.tx.itemOf(a.read))
		}
	}
}

// forget drops the answers that can be read again under a watch, so that a long scan does not retain the table.
func (d *draft) forget() {
	maps.DeleteFunc(d.server.answers, func(_ read, a *answer) bool { return !a.kept })
}

// command returns the command that table.lua runs for r.
func (r read) command(keys [2]engine.Key) [][]byte {
	build := func(name string, key int, operands ...string) [][]byte {
		command := [][]byte{[]byte(name), keys[key].B}
		for _, operand := range operands {
			command = append(command, []byte(operand))
		}
		return command
	}
	low := "[" + r.low
	high := "(" + r.high
	switch strings.TrimSuffix(r.kind, "+") {
	case "field":
		return build("HGET", recordsKey, r.low)
	case "fields":
		return build("HLEN", recordsKey)
	case "count":
		return build("ZLEXCOUNT", orderKey, low, high)
	case "reverse":
		return build("ZRANGE", orderKey, high, low, "BYLEX", "REV", "LIMIT", "0", strconv.Itoa(r.limit))
	}
	return build("ZRANGE", orderKey, low, high, "BYLEX", "LIMIT", "0", strconv.Itoa(r.limit))
}

// apply queues the writes of tx for the commit, and records them for later reads.
func (d *draft) apply(g command.Guarder, tx *Tx) {
	b := &tx.batch
	b.eachCommand(func(name string, key int, operands [][]byte) {
		g.Queue(append([][]byte{[]byte(name), tx.keys[key].B}, operands...))
	})
	if b.drop {
		d.dropped = true
		clear(d.fields)
		d.added = zset.ZSet{}
		d.removed = zset.ZSet{}
	}

	// A step removes only members that exist, and adds only those that then do not. But it may name one twice.
	slices.SortFunc(b.removed, bytes.Compare)
	for i, member := range b.removed {
		isRepeated := i > 0 && bytes.Equal(member, b.removed[i-1])
		if !isRepeated && !d.added.Remove(member) {
			d.removed.Put(member, 0, zset.DefaultLimits())
		}
	}
	for _, member := range b.added {
		if !d.removed.Remove(member) {
			d.added.Put(member, 0, zset.DefaultLimits())
		}
	}
	for _, name := range b.deleted {
		d.fields[string(name)] = nil
	}
	for pair := range slices.Chunk(b.pairs, 2) {
		d.fields[string(pair[0])] = bytes.Clone(pair[1])
	}
}

func (d *draft) header() (h header) {
	if !d.dropped {
		h = d.server.header()
	}
	h.schema = d.field(schemaField)
	if _, added := d.added.Score(marker); added {
		h.marked = true
	}
	return h
}

func (d *draft) field(name []byte) []byte {
	if value, written := d.fields[string(name)]; written || d.dropped {
		return value
	}
	return d.server.field(name)
}

func (d *draft) records(buf *recordBuffer, members [][]byte) [][]byte {
	return d.server.tx.firstRecord(buf, members)
}

// numFields ignores the transaction's writes. It is only used on a table that has no schema, and so has had none.
func (d *draft) numFields() int64 {
	if d.dropped {
		return 0
	}
	return d.server.numFields()
}

func (d *draft) count(low, high []byte) int64 {
	n := countLex(&d.added, low, high) - countLex(&d.removed, low, high)
	if d.dropped {
		return n
	}
	return n + d.server.count(low, high)
}

func (d *draft) members(dst [][]byte, s Span) [][]byte {
	all := d.added.AppendLex(nil, s.Low, s.High, s.Limit, !s.Reverse)
	if !d.dropped {
		wider := s
		wider.Limit += int(countLex(&d.removed, s.Low, s.High))
		for _, member := range d.server.members(nil, wider) {
			if _, removed := d.removed.Score(member); !removed {
				all = append(all, member)
			}
		}
	}
	slices.SortFunc(all, bytes.Compare)
	if s.Reverse {
		slices.Reverse(all)
	}
	return append(dst, all[:min(len(all), s.Limit)]...)
}

func (d *draft) last(s Span) []byte {
	if d.dropped {
		return d.added.NthLex(s.Low, s.High, s.Limit, !s.Reverse)
	}
	return d.server.last(s)
}

func (d *draft) now() int64 {
	if !d.server.current && time.Since(d.readAt) > maxClockAge {
		d.server.needsTime = true
	}
	return d.latest
}

func (d *draft) expired(deadline int64) bool { return deadline <= d.time }
