package store

import "fmt"

// String says what the store is, and nothing of what it holds: where it is kept, whether it
// is a follower, and the number of the database if that is not 0.
func (s *Store) String() string {
	text := "store.Store"
	switch {
	case s.at.Far != nil:
		text += " at " + s.at.Far.String()
	case s.keep == nil:
		text += " in memory"
	case s.keep.keeper.Dir != "":
		text += " in " + s.keep.keeper.Dir
	default:
		text += " in custom places"
	}
	if s.eng.Replica() {
		text += ", a follower"
	}
	return text + ofDB(s.at.DB)
}

// String says that it is a transaction, and of which database if that is not 0.
func (tx *Tx) String() string { return "store.Tx" + ofDB(tx.at.DB) }

// String says that it is a transaction, and of which database if that is not 0.
func (tx *TxView) String() string { return "store.TxView" + ofDB(tx.at.DB) }

// ofDB tells the number of a database that is not the first.
func ofDB(db int) string {
	if db == 0 {
		return ""
	}
	return fmt.Sprint(", database ", db)
}
