package storage

import (
	"bytes"
	"math"
	"strconv"

	"github.com/residedb/reside/internal/table/tuple"
)

// This file maintains the counter of IDs.
//
// Each key that a table has had is either stored or not greater than the counter, because the deletion of a record
// raises the counter to its key. An ID above both the counter and the stored keys has therefore never been used.

// The reads of the counter and of the greatest key on a server.
var (
	counterRead = read{kind: "field", low: CounterField}

	// The counter never decreases, so an earlier value is enough to tell that it need not be raised.
	unguardedCounterRead = read{kind: "field", low: CounterField, unguarded: true}

	// lastKeyRead is not a condition, because every generated key changes its result.
	lastKeyRead = read{kind: "reverse", low: string(rune(Keys)), high: string(rune(Keys + 1)), limit: 1, unguarded: true}
)

// raiseCommand is the write of table.lua that sets a field to the greater of its value and a number.
const raiseCommand = "RAISE"

// integerSchema is the start of the stored schema of a table with integer keys.
var integerSchema = []byte(`{"version":1,"key":"int",`)

// StoredCounter returns the counter of IDs, or 0 if the hash does not have it.
func (tx *Tx) StoredCounter() int64 {
	n, _ := strconv.ParseInt(string(tx.Field(counterField)), 10, 64)
	return n
}

// SetCounter sets the counter of IDs.
func (b *batch) SetCounter(n int64) { b.SetField(counterField, formatInt(n)) }

// RaiseCounter sets the counter of IDs to n, unless it is greater.
func (b *batch) RaiseCounter(n int64) { b.minCounter = max(b.minCounter, n) }

// Increment adds 1 to the counter of IDs. Unlike a read and a write, it does not conflict with other clients.
func (tx *Tx) Increment() {
	tx.increment = 1
	tx.lastID = tx.readLastID()
}

// Counter returns the counter of IDs after a step that has called Increment, and the greatest key at that moment. That
// key is 0 if there is none, or if no ID can follow it.
func (tx *Tx) Counter() (counter, lastID int64) { return tx.counter, tx.lastID }

func (tx *Tx) readLastID() int64 {
	low, high := tx.Bounds(Keys, "", "")
	for _, member := range tx.Members(Span{Low: low, High: high, Reverse: true, Limit: 1, unguarded: true}) {
		_, key := SplitMember(member)
		return idOf(key)
	}
	return 0
}

// Delete deletes the stored record old with its members. If its key is an ID, the step raises the counter to it.
func (tx *Tx) Delete(key []byte, old *Record) {
	tx.removed = tx.appendMembers(tx.removed, key, old)
	tx.deleted = append(tx.deleted, tx.recordField(key))
	if id := idOf(key); id > 0 && tx.hasIntegerKeys() {
		tx.RaiseCounter(id)
	}
}

func (tx *Tx) hasIntegerKeys() bool { return bytes.HasPrefix(tx.Field(schemaField), integerSchema) }

// idOf returns the integer that key encodes, or 0 if there is none or no ID can follow it.
func idOf(key []byte) int64 {
	id, rest, ok := tuple.CutInt(key)
	if !ok || len(rest) > 0 || id == math.MaxInt64 {
		return 0
	}
	return id
}

// resolveCounter replaces the changes of the counter by reads and writes, which are all that a transaction can queue.
func (d *draft) resolveCounter(tx *Tx) {
	if tx.increment != 0 {
		tx.counter = tx.StoredCounter() + tx.increment
		tx.SetCounter(tx.counter)
		tx.increment = 0
	}

	// A removal reads these before it knows whether its record exists, so that they need no round trip of their own.
	minCounter := tx.minCounter
	tx.minCounter = 0
	isRemoval := d.server.mode == Writes && tx.hasIntegerKeys()
	if minCounter == 0 && !isRemoval {
		return
	}
	earlier := d.server.number(unguardedCounterRead)
	lastID := tx.readLastID()
	if earlier >= minCounter && !d.dropped {
		return
	}

	// Transactions that raise the counter conflict with each other. Covering all keys makes that rare.
	if minCounter > 0 && tx.StoredCounter() < minCounter {
		tx.SetCounter(max(minCounter, lastID))
	}
}

// dependsOnCounter reports whether the transaction conflicts if the server's counter changes.
func (d *draft) dependsOnCounter() bool {
	a := d.server.answers[counterRead]
	return a != nil && a.pinned
}
