package rdbfile

import (
	"strconv"

	"github.com/residedb/reside/internal/effect"
)

// Names of the aux fields that hold the replication ID and offset. All but the last are defined by Redis.
const (
	auxStreamDB = "repl-stream-db"
	auxID       = "repl-id"
	auxOffset   = "repl-offset"
	auxIDState  = "reside-lineage"
)

// replInfo encodes the replication ID and offset in the SetReplInfo effect ef as aux fields.
func (e *encoder) replInfo(ef *effect.Effect) error {
	var p effect.ReplInfo
	if !p.Update(ef) {
		return ErrInvalid
	}
	e.aux(aux{auxStreamDB, strconv.Itoa(p.DB)}, aux{auxID, p.ID}, aux{auxOffset, strconv.FormatInt(p.Offset, 10)})
	if len(p.IDState) > 0 {
		e.aux(aux{auxIDState, string(p.IDState)})
	}
	return nil
}

// replInfo passes the replication ID and offset in the file's aux fields on to the store, as a SetReplInfo effect. It
// does so only if Reside wrote the file, because a store that opens a Redis server's file must not resume that
// server's replication stream.
func (r *Reader) replInfo() {
	fields := r.report.Aux
	db, badDB := strconv.ParseUint(fields[auxStreamDB], 10, 31)
	offset, badOffset := strconv.ParseUint(fields[auxOffset], 10, 63)
	if fields[auxIDState] == "" || badDB != nil || badOffset != nil {
		return
	}
	p := effect.ReplInfo{Offset: int64(offset), DB: int(db), ID: fields[auxID], IDState: []byte(fields[auxIDState])}
	_ = r.partAt(0).Emit(0, effect.AppendReplInfo(nil, p)) // never fails
}
