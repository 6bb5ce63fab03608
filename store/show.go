package store

import "fmt"

// String says what the store is, and nothing of what it holds: where it is kept, whether it
// is a follower, and the number of the database if that is not 0.
func (s *Store) String() string {
	text := "store.Store"
	switch {
	case s.tgt.Far != nil:
		text += " at " + s.tgt.Far.String()
	case s.persistence == nil:
		text += " in memory"
	case s.persistence.manager.Dir != "":
		text += " in " + s.persistence.manager.Dir
	default:
		text += " in custom places"
	}
	if s.eng.Replica() {
		text += ", a follower"
	}
	return text + dbSuffix(s.tgt.DB)
}

// String says that it is a transaction, and of which database if that is not 0.
func (tx *Tx) String() string { return "store.Tx" + dbSuffix(tx.tgt.DB) }

// String says that it is a transaction, and of which database if that is not 0.
func (tx *TxView) String() string { return "store.TxView" + dbSuffix(tx.tgt.DB) }

// dbSuffix tells the number of a database that is not the first.
func dbSuffix(db int) string {
	if db == 0 {
		return ""
	}
	return fmt.Sprint(", database ", db)
}
