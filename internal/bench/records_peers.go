package bench

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/go-memdb"
	"github.com/tidwall/buntdb"
	bolt "go.etcd.io/bbolt"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	tables "github.com/residedb/reside/types/table"
)

// The peers that only tables are compared with.
const (
	memdbPeer = "go-memdb"
	boltPeer  = "bbolt"
)

// An accountPeer is a way to open an empty accountTable in memory.
type accountPeer struct {
	name string
	open func() accountTable
}

func accountPeers() []accountPeer {
	return []accountPeer{{reside, openResideAccounts}, {memdbPeer, openMemDBAccounts}, {bunt, openBuntAccounts}}
}

type ownerTime struct {
	owner   string
	created int64
}

type resideAccounts struct {
	store    *store.Store
	accounts *tables.Table[string, account]
	emails   *tables.Index[string, account]
	owners   *tables.Index[ownerTime, account]
}

func openResideAccounts() accountTable { return openAccountsIn(store.New(store.Options{})) }

// openAccountsIn opens the table in s, which is closed with the table.
func openAccountsIn(s *store.Store) *resideAccounts {
	t := &resideAccounts{
		store:  s,
		emails: tables.NewIndex("email", func(a account) string { return a.Email }).Unique(),
		owners: tables.NewIndex("owner", func(a account) ownerTime { return ownerTime{a.Owner, a.Created} }),
	}
	t.accounts = noError(tables.Open[string, account](background, t.store, "accounts", t.emails, t.owners))
	return t
}

func (t *resideAccounts) put(a account)         { check(t.accounts.Set(background, a.ID, a)) }
func (t *resideAccounts) get(id string) account { return mustFind(t.accounts.Get(background, id)) }
func (t *resideAccounts) close()                { check(t.store.Close()) }

func (t *resideAccounts) byEmail(email string) account {
	return mustFind(t.accounts.First(background, t.emails.Equal(email))).Value
}

func (t *resideAccounts) page(owner string) int {
	return t.read(t.owners.Prefix(owner).Limit(recordsPerPage))
}

func (t *resideAccounts) scan() int { return t.read(t.accounts.ByKey()) }

func (t *resideAccounts) insertAll(accounts []account) {
	rows := make([]types.Pair[string, account], len(accounts))
	for i, a := range accounts {
		rows[i] = types.Pair[string, account]{Key: a.ID, Value: a}
	}
	check(t.accounts.InsertMany(background, rows...))
}

func (t *resideAccounts) count(name string) int {
	named := t.accounts.Filter(t.accounts.ByKey(), func(a account) bool { return a.Name == name })
	return int(noError(t.accounts.Count(background, named)))
}

func (t *resideAccounts) read(q tables.Query) (n int) {
	for row, err := range t.accounts.Range(background, q) {
		check(err)
		row.Value.use()
		n++
	}
	return n
}

// memDBAccounts stores pointers, so its reads neither copy nor decode.
type memDBAccounts struct{ db *memdb.MemDB }

func openMemDBAccounts() accountTable {
	byOwner := &memdb.CompoundIndex{Indexes: []memdb.Indexer{
		&memdb.StringFieldIndex{Field: "Owner"}, &memdb.IntFieldIndex{Field: "Created"},
	}}
	schema := &memdb.TableSchema{Name: "accounts", Indexes: map[string]*memdb.IndexSchema{
		"id":    {Name: "id", Unique: true, Indexer: &memdb.StringFieldIndex{Field: "ID"}},
		"email": {Name: "email", Unique: true, Indexer: &memdb.StringFieldIndex{Field: "Email"}},
		"owner": {Name: "owner", Indexer: byOwner},
	}}
	return memDBAccounts{noError(memdb.NewMemDB(&memdb.DBSchema{Tables: map[string]*memdb.TableSchema{"accounts": schema}}))}
}

func (t memDBAccounts) put(a account) {
	// The strings of a real record are its own, and count toward its memory.
	a.ID = strings.Clone(a.ID)
	a.Email = strings.Clone(a.Email)
	a.Owner = strings.Clone(a.Owner)
	a.Name = strings.Clone(a.Name)
	tx := t.db.Txn(true)
	check(tx.Insert("accounts", &a))
	tx.Commit()
}

func (t memDBAccounts) first(index, value string) account {
	return *noError(t.db.Txn(false).First("accounts", index, value)).(*account)
}

func (t memDBAccounts) get(id string) account        { return t.first("id", id) }
func (t memDBAccounts) byEmail(email string) account { return t.first("email", email) }
func (t memDBAccounts) close()                       {}

func (t memDBAccounts) page(owner string) int {
	return readMemDB(noError(t.db.Txn(false).LowerBound("accounts", "owner", owner, int64(0))), recordsPerPage)
}

func (t memDBAccounts) scan() int {
	return readMemDB(noError(t.db.Txn(false).Get("accounts", "id")), math.MaxInt)
}

// readMemDB reads up to limit accounts, and returns their number.
func readMemDB(rows memdb.ResultIterator, limit int) (n int) {
	for ; n < limit; n++ {
		row := rows.Next()
		if row == nil {
			break
		}
		row.(*account).use()
	}
	return n
}

func decodeAccount(text []byte) (a account) {
	check(json.Unmarshal(text, &a))
	return a
}

// buntAccounts stores JSON, from which buntdb derives the indexes. It does not enforce uniqueness.
type buntAccounts struct{ db *buntdb.DB }

func openBuntAccounts() accountTable {
	db := noError(buntdb.Open(":memory:"))
	check(db.CreateIndex("email", "*", buntdb.IndexJSONCaseSensitive("Email")))
	check(db.CreateIndex("owner", "*", buntdb.IndexJSONCaseSensitive("Owner"), buntdb.IndexJSON("Created")))
	return buntAccounts{db}
}

func (t buntAccounts) put(a account) {
	text := string(noError(json.Marshal(a)))
	check(t.db.Update(func(tx *buntdb.Tx) error {
		_, _, err := tx.Set(strings.Clone(a.ID), text, nil)
		return err
	}))
}

func (t buntAccounts) get(id string) (a account) {
	check(t.db.View(func(tx *buntdb.Tx) error {
		a = decodeAccount([]byte(noError(tx.Get(id))))
		return nil
	}))
	return a
}

// read decodes up to limit accounts from pivot on, and returns the last one and their number.
func (t buntAccounts) read(index, pivot string, limit int) (last account, n int) {
	check(t.db.View(func(tx *buntdb.Tx) error {
		return tx.AscendGreaterOrEqual(index, pivot, func(_, text string) bool {
			last = decodeAccount([]byte(text))
			n++
			return n < limit
		})
	}))
	return last, n
}

func (t buntAccounts) byEmail(email string) account {
	a, _ := t.read("email", `{"Email":"`+email+`"}`, 1)
	return a
}

func (t buntAccounts) page(owner string) int {
	_, n := t.read("owner", `{"Owner":"`+owner+`"}`, recordsPerPage)
	return n
}

func (t buntAccounts) scan() int {
	_, n := t.read("", "", math.MaxInt)
	return n
}

func (t buntAccounts) close() { check(t.db.Close()) }

// boltAccounts stores JSON, and has a bucket for each index.
type boltAccounts struct {
	db                       *bolt.DB
	update                   func(func(*bolt.Tx) error) error // db.Update or db.Batch
	accounts, emails, owners []byte                           // the names of the buckets
}

func openBoltAccounts(dir string, o directoryOptions) durableAccountTable {
	db := noError(bolt.Open(filepath.Join(dir, "bolt"), 0o600, &bolt.Options{NoSync: !o.synced}))
	t := boltAccounts{db, db.Update, []byte("accounts"), []byte("emails"), []byte("owners")}
	if o.concurrent {
		db.MaxBatchSize = durableWriters // a batch commits once all writers have joined it, instead of after 10 ms
		t.update = db.Batch
	}
	check(db.Update(func(tx *bolt.Tx) error {
		for _, name := range [][]byte{t.accounts, t.emails, t.owners} {
			noError(tx.CreateBucketIfNotExists(name))
		}
		return nil
	}))
	return t
}

func (t boltAccounts) put(a account) { t.insertAll([]account{a}) }

func (t boltAccounts) insertAll(accounts []account) {
	check(t.update(func(tx *bolt.Tx) error {
		for _, a := range accounts {
			id := []byte(a.ID)
			// The benchmark's updates change no indexed field.
			if tx.Bucket(t.accounts).Get(id) == nil {
				check(tx.Bucket(t.emails).Put([]byte(a.Email), id))
				entry := binary.BigEndian.AppendUint64([]byte(a.Owner+"\x00"), uint64(a.Created))
				check(tx.Bucket(t.owners).Put(slices.Concat(entry, id), id))
			}
			check(tx.Bucket(t.accounts).Put(id, noError(json.Marshal(a))))
		}
		return nil
	}))
}

func (t boltAccounts) get(id string) (a account) {
	check(t.db.View(func(tx *bolt.Tx) error {
		a = decodeAccount(tx.Bucket(t.accounts).Get([]byte(id)))
		return nil
	}))
	return a
}

func (t boltAccounts) byEmail(email string) (a account) {
	check(t.db.View(func(tx *bolt.Tx) error {
		a = decodeAccount(tx.Bucket(t.accounts).Get(tx.Bucket(t.emails).Get([]byte(email))))
		return nil
	}))
	return a
}

func (t boltAccounts) page(owner string) (n int) {
	check(t.db.View(func(tx *bolt.Tx) error {
		accounts := tx.Bucket(t.accounts)
		cursor := tx.Bucket(t.owners).Cursor()
		prefix := []byte(owner + "\x00")
		for entry, id := cursor.Seek(prefix); n < recordsPerPage && bytes.HasPrefix(entry, prefix); entry, id = cursor.Next() {
			decodeAccount(accounts.Get(id))
			n++
		}
		return nil
	}))
	return n
}

func (t boltAccounts) scan() int {
	return t.countIf(func(account) bool { return true })
}

func (t boltAccounts) count(name string) int {
	return t.countIf(func(a account) bool { return a.Name == name })
}

// countIf decodes all accounts, and returns the number of those that match.
func (t boltAccounts) countIf(match func(account) bool) (n int) {
	check(t.db.View(func(tx *bolt.Tx) error {
		return tx.Bucket(t.accounts).ForEach(func(_, text []byte) error {
			if match(decodeAccount(text)) {
				n++
			}
			return nil
		})
	}))
	return n
}

func (t boltAccounts) close() { check(t.db.Close()) }
