package rdb

import (
	"strconv"

	"github.com/residedb/reside/internal/effect"
)

// The place of a content in a stream of replication stands in Redis's own aux fields, and one more.
const (
	auxStreamDB = "repl-stream-db"
	auxID       = "repl-id"
	auxOffset   = "repl-offset"
	auxLineage  = "reside-lineage"
)

// bookmark writes one.
func (e *encoder) bookmark(ef *effect.Effect) error {
	var p effect.ReplInfo
	if !p.Update(ef) {
		return ErrInvalid
	}
	e.aux(aux{auxStreamDB, strconv.Itoa(p.DB)}, aux{auxID, p.ID}, aux{auxOffset, strconv.FormatInt(p.Offset, 10)})
	if len(p.Lineage) > 0 {
		e.aux(aux{auxLineage, string(p.Lineage)})
	}
	return nil
}

// bookmark hands on that of a store's own snapshot. A store does not go on in the stream of a server whose file
// it opens.
func (r *Reader) bookmark() {
	said := r.report.Aux
	db, badDB := strconv.ParseUint(said[auxStreamDB], 10, 31)
	offset, badOffset := strconv.ParseUint(said[auxOffset], 10, 63)
	if said[auxLineage] == "" || badDB != nil || badOffset != nil {
		return
	}
	p := effect.ReplInfo{Offset: int64(offset), DB: int(db), ID: said[auxID], Lineage: []byte(said[auxLineage])}
	_ = r.partAt(0).Emit(0, effect.AppendBookmark(nil, p)) // it never fails
}
