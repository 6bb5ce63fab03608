package bench

import (
	"database/sql"
	"path/filepath"
)

// This file stores accounts in SQLite. The program in the directory sqlite registers the drivers.

// The two builds of SQLite.
const (
	sqliteCgo    = "SQLite with cgo"    // github.com/mattn/go-sqlite3
	sqlitePureGo = "SQLite without cgo" // modernc.org/sqlite
)

// sqliteFile is the name of the database in its directory.
const sqliteFile = "accounts.db"

const sqliteSchema = `
	CREATE TABLE IF NOT EXISTS accounts (
		id TEXT PRIMARY KEY, email TEXT UNIQUE, owner TEXT, name TEXT, created INTEGER
	) WITHOUT ROWID;
	CREATE INDEX IF NOT EXISTS owners ON accounts (owner, created)`

// sqliteAccounts uses one connection, so that writers queue in database/sql instead of polling for SQLite's lock.
type sqliteAccounts struct {
	db *sql.DB

	upsert, selectID, selectEmail, selectPage, selectAll, countName *sql.Stmt
}

// sqlitePragmas returns the settings of a connection, in the order in which they must be made.
func sqlitePragmas(o directoryOptions) []string {
	// Like a store, the connection locks out other processes, which saves system calls in every transaction.
	locking := "locking_mode = EXCLUSIVE"
	synchronous := "NORMAL"
	checkpoint := "16384" // pages; a store's log also reaches 64 MiB before it is rewritten
	switch {
	case o.backup != "":
		// Litestream is another process, which makes the checkpoints and takes the write lock for them.
		locking = "busy_timeout = 60000"
		checkpoint = "0"
	case o.synced:
		// A short log is soon overwritten in place, which is faster to sync than a file that grows.
		synchronous = "FULL"
		checkpoint = "1000"
	}
	return []string{
		locking, "journal_mode = WAL", "synchronous = " + synchronous, "wal_autocheckpoint = " + checkpoint,
		"cache_size = -262144", "mmap_size = 268435456", // 256 MiB each, which holds all pages
	}
}

// openSQLiteAccounts opens or creates a database in dir with the named driver.
func openSQLiteAccounts(driver, dir string, o directoryOptions) durableAccountTable {
	db := noError(sql.Open(driver, filepath.Join(dir, sqliteFile)))
	db.SetMaxOpenConns(1)
	for _, pragma := range sqlitePragmas(o) {
		noError(db.Exec("PRAGMA " + pragma))
	}
	// SQLite ignores a journal mode that it cannot use.
	var mode string
	check(db.QueryRow("PRAGMA journal_mode").Scan(&mode))
	must(mode == "wal")
	noError(db.Exec(sqliteSchema))

	prepare := func(query string) *sql.Stmt { return noError(db.Prepare(query)) }
	return &sqliteAccounts{
		db: db,
		// The benchmark's updates change no indexed field.
		upsert:      prepare("INSERT INTO accounts VALUES (?, ?, ?, ?, ?) ON CONFLICT (id) DO UPDATE SET name = excluded.name"),
		selectID:    prepare("SELECT * FROM accounts WHERE id = ?"),
		selectEmail: prepare("SELECT * FROM accounts WHERE email = ?"),
		selectPage:  prepare("SELECT * FROM accounts WHERE owner = ? ORDER BY created LIMIT 10"),
		selectAll:   prepare("SELECT * FROM accounts ORDER BY id"),
		countName:   prepare("SELECT count(*) FROM accounts WHERE name = ?"),
	}
}

func (t *sqliteAccounts) put(a account) { upsertAccount(t.upsert, a) }

func (t *sqliteAccounts) insertAll(accounts []account) {
	tx := noError(t.db.Begin())
	upsert := tx.Stmt(t.upsert)
	for _, a := range accounts {
		upsertAccount(upsert, a)
	}
	check(tx.Commit())
}

func upsertAccount(upsert *sql.Stmt, a account) {
	noError(upsert.Exec(a.ID, a.Email, a.Owner, a.Name, a.Created))
}

func (t *sqliteAccounts) get(id string) account        { return queryAccount(t.selectID, id) }
func (t *sqliteAccounts) byEmail(email string) account { return queryAccount(t.selectEmail, email) }

func queryAccount(query *sql.Stmt, value string) (a account) {
	check(query.QueryRow(value).Scan(&a.ID, &a.Email, &a.Owner, &a.Name, &a.Created))
	return a
}

func (t *sqliteAccounts) page(owner string) int { return readSQL(noError(t.selectPage.Query(owner))) }
func (t *sqliteAccounts) scan() int             { return readSQL(noError(t.selectAll.Query())) }

// readSQL reads all accounts of rows, and returns their number.
func readSQL(rows *sql.Rows) (n int) {
	var a account
	for ; rows.Next(); n++ {
		check(rows.Scan(&a.ID, &a.Email, &a.Owner, &a.Name, &a.Created))
		a.use()
	}
	check(rows.Err())
	return n
}

func (t *sqliteAccounts) count(name string) (n int) {
	check(t.countName.QueryRow(name).Scan(&n))
	return n
}

func (t *sqliteAccounts) close() { check(t.db.Close()) }
