package bridge

import (
	"cmp"

	"github.com/residedb/reside/internal/command"
)

// Join returns the target of db, for the In method of a handle whose target is home. It logs a warning if db is a
// transaction of an unrelated store or of another database. home is nil for a zero handle.
func Join(home *command.Target, db DB) *command.Target {
	to := Target(db)
	if home != nil && (home.Engine != to.Engine || home.DB != to.DB) {
		checkJoin(home, to, home.DB == to.DB)
	}
	return to
}

// JoinAnyDB is like Join for a handle that does not depend on the transaction's database.
func JoinAnyDB(home *command.Target, db DB) *command.Target {
	to := Target(db)
	if home != nil && home.Engine != to.Engine {
		checkJoin(home, to, true)
	}
	return to
}

func checkJoin(home, to *command.Target, sameDB bool) {
	// A store or the result of Tx.Select is an explicit choice.
	if to.Selected || to.Tx == nil {
		return
	}

	// The transaction's store gets the warning, because the handle's may have been closed.
	txEngine, _ := cmp.Or(to.Owner, to).Client()
	switch {
	case !home.SameData(to):
		txEngine.Log().Misuse("In received a transaction of another store, so the handle operates on that store",
			"create the handle on the store that runs the transaction")
	case !sameDB:
		txEngine.Log().Misuse("In received a transaction of another database, so the handle operates on that database",
			"pass tx.Select(db) to In")
	}
}
