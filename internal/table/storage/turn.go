package storage

import (
	"unsafe"

	"github.com/residedb/reside/internal/command"
)

// itemOf returns the part of the table that r reads.
func (tx *Tx) itemOf(r read) command.Item {
	switch r.kind {
	case "field":
		return command.Item{DB: tx.target.DB, Key: tx.table.Name(), Low: r.low, High: r.low + "\x00"}
	case "fields":
		return command.Item{DB: tx.target.DB, Key: tx.table.Name()}
	}
	order := tx.table.order.B
	name := unsafe.String(unsafe.SliceData(order), len(order))
	return command.Item{DB: tx.target.DB, Key: name, Low: r.low, High: r.high}
}

// RecordTurns returns the turns for the record with the given key. It returns nil unless the steps of tx run on a
// server, outside a transaction.
func (tx *Tx) RecordTurns(key []byte) *command.ItemTurns {
	return tx.target.ItemTurns(func() command.Item {
		field := append(Keys.Append(nil), key...)
		return tx.itemOf(read{kind: "field", low: string(field)})
	})
}
