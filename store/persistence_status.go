package store

import (
	"time"

	"github.com/residedb/reside/internal/persist/backup"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/persist"
)

// Recovered describes the data that was loaded when a store was opened.
type Recovered struct {
	Snapshot *persist.Snapshot // metadata of the newest snapshot; nil if there was none
	Log      persist.Recovery  // the log records replayed after it, and any truncation or repair
}

// Recovered describes the snapshot and log that were loaded when the store was opened. It returns the zero value
// for a store without persistence, unless OpenReadOnly returned that store.
func (s *Store) Recovered() Recovered {
	if s.recovered != nil {
		return *s.recovered
	}
	if s.manager() == nil {
		return Recovered{}
	}
	return Recovered(s.manager().Found())
}

// PersistenceStatus describes the state of a store's snapshots and append log.
type PersistenceStatus struct {
	History  string // ID of the sequence of transactions that positions refer to
	Position int64  // position of the last transaction
	LastSave int64  // Unix time in ms of the last completed snapshot, or of opening the store
	Changes  int64  // number of transactions since LastSave

	Saving    bool          // a snapshot is in progress
	Rewriting bool          // the snapshot in progress is for a log rewrite
	Begun     time.Duration // time since the snapshot in progress started
	Keys      int64         // keys written so far to the current or last snapshot
	Total     int64         // keys in that snapshot

	// Save is the result of ordinary snapshots, and Rewrite is that of log rewrites. Their fields are:
	//
	//	Count int64         // number of successful attempts
	//	Err   error         // error of the last attempt, or nil
	//	Took  time.Duration // duration of the last attempt; -1 ms if there was none
	Save, Rewrite durable.Outcome

	LogOn   bool  // the append log is enabled
	LogSize int64 // size of the log in bytes
	LogBase int64 // size in bytes of the snapshot that the log continues; 0 if unknown
	LogErr  error // the error that keeps the log from accepting records, or nil
	Waiting int   // bytes of records not yet written to the log
	Written int64 // position of the last record written to the log
	Durable int64 // position of the last record synced to disk

	// Backup is the state of the continuous backup. Its fields are:
	//
	//	On       bool          // Options.Backup is set
	//	Position int64         // position of the last transaction in the bucket
	//	Lag      time.Duration // age of the oldest write that the bucket may lack; 0 if it has all
	//	Err      error         // why the last upload or deletion failed, or nil; only ErrBackupConflict is not retried
	Backup backup.Status
}

// PersistenceStatus returns the state of the store's snapshots and append log. It returns the zero value for a
// store without persistence.
//
// Redis: INFO persistence, LASTSAVE
func (s *Store) PersistenceStatus() PersistenceStatus {
	if s.manager() == nil {
		return PersistenceStatus{}
	}
	return PersistenceStatus(s.manager().Status())
}
