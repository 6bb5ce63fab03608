package store

import "fmt"

// String describes the store without revealing its data: its location, whether it is a follower or read-only, and
// the selected database if that is not 0.
func (s *Store) String() string {
	text := "store.Store"
	switch {
	case s.target().Remote != nil:
		text += " at " + s.target().Remote.String()
	case s.manager() == nil:
		text += " in memory"
	case s.manager().Dir != "":
		text += " in " + s.manager().Dir
	default:
		text += " in a custom backend"
	}
	switch {
	case s.eng.Frozen():
		text += ", read-only"
	case s.eng.Replica():
		text += ", a follower"
	}
	return text + dbSuffix(s.target().DB)
}

// String returns the type's name, followed by the selected database if that is not 0.
func (tx *Tx) String() string { return "store.Tx" + dbSuffix(tx.target().DB) }

// String returns the type's name, followed by the selected database if that is not 0.
func (tx *TxView) String() string { return "store.TxView" + dbSuffix(tx.target().DB) }

// dbSuffix returns ", database N" for use in String methods, or "" for database 0.
func dbSuffix(db int) string {
	if db == 0 {
		return ""
	}
	return fmt.Sprint(", database ", db)
}
