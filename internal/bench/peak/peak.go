// Package peak defines the loads under which the peak memory of a process is compared with that of redis-server. It is
// separate from package bench, whose peers would add 20 MB to the process.
package peak

import (
	"context"
	"math/rand/v2"
	"strconv"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// A Load adds elements to a store, and then calls random ones, with four reads per write.
type Load struct {
	Name      string
	Threshold float64 // the most memory that Reside may need, as a multiple of redis-server's

	kind     elementKind
	keys     int
	elements int // per key
	bytes    int // of a value
	calls    int // enough to allocate more than the size of the data
	durable  bool
	limit    int // MaxMemory of a cache, which gets new keys instead
}

// The loads that the project's README shows.
const (
	ShortStrings = "1,400,000 strings of 100 B"
	LongStrings  = "130,000 strings of 1,500 B"
	Hashes       = "400,000 hashes of 10 fields"
	Table        = "600,000 records with two indexes"
	Cache        = "a full cache of 200 MB"
)

// Loads returns all loads.
func Loads() []Load {
	texts := Load{kind: stringKind, keys: 1_400_000, elements: 1, bytes: 100, calls: 2_500_000}
	hashes := Load{kind: hashKind, keys: 400_000, elements: 10, bytes: 24, calls: 4_000_000}
	small := func(kind elementKind) Load {
		return Load{kind: kind, keys: 300_000, elements: 10, bytes: 24, calls: 4_000_000}
	}
	durable := func(l Load) Load {
		l.durable = true
		return l
	}
	row := func(name string, threshold float64, l Load) Load {
		l.Name = name
		l.Threshold = threshold
		return l
	}
	return []Load{
		row(ShortStrings, 0.85, texts),
		row(LongStrings, 1.25, Load{kind: stringKind, keys: 130_000, elements: 1, bytes: 1500, calls: 600_000}),
		row("6,500 strings of 30 KB", 1.35, Load{kind: stringKind, keys: 6500, elements: 1, bytes: 30_000, calls: 60_000}),
		row(Hashes, 1, hashes),
		row("300,000 sets of 10", 0.7, small(setKind)),
		row("300,000 lists of 10", 1, small(listKind)),
		row("300,000 sorted sets of 10", 1.25, small(zsetKind)),
		row("a sorted set of 2,000,000", 0.85, Load{kind: zsetKind, keys: 1, elements: 2_000_000, calls: 3_000_000}),
		row(Table, 0.85, Load{kind: recordKind, keys: 1, elements: 600_000, bytes: 150, calls: 1_200_000}),
		row(Cache, 0.8, Load{kind: stringKind, limit: 200_000_000}),
		row("the strings of 100 B, with a log", 0.9, durable(texts)),
		row("the hashes, with a log", 1.4, durable(hashes)),
	}
}

// Small returns l with few elements, for a smoke test.
func (l Load) Small() Load {
	l.keys = min(l.keys, 10)
	l.elements = min(l.elements, 10)
	l.calls = min(l.calls, 100)
	l.limit /= 100
	return l
}

// Run runs the load on a new store, and returns the open store. A durable load uses the empty directory dir. Run panics
// if a call fails.
func (l Load) Run(dir string) *store.Store {
	var options store.Options
	if l.limit > 0 {
		options = store.Options{MaxMemory: int64(l.limit), Eviction: store.AllKeysLRU}
	}
	var s *store.Store
	if l.durable {
		s = noError(store.Open(dir, options))
	} else {
		s = store.New(options)
	}
	l.run(l.kind.calls(s))
	return s
}

// RedisArgs returns the arguments that configure redis-server like the load's store.
func (l Load) RedisArgs() []string {
	args := []string{"--maxmemory", strconv.Itoa(l.limit), "--maxmemory-policy", "allkeys-lru"}
	if l.durable {
		args = append(args, "--appendonly", "yes")
	}
	return args
}

// Commands calls send with the Redis commands that are equivalent to the load's writes.
func (l Load) Commands(send func(words ...string)) {
	l.run(func(e element) { l.kind.commands(send, e) }, func(element) {})
}

// An element is the subject of one call. A field, a member and a record follow from its index.
type element struct {
	key   string
	index int
	value string
	score int
	isNew bool
}

func (e element) field() string  { return "field" + strconv.Itoa(e.index) }
func (e element) member() string { return "member:0000" + strconv.FormatInt(1e12+int64(e.index), 10) }

type record struct {
	Email string
	Score int64
	Text  string
}

func (e element) record() record {
	return record{"user" + strconv.Itoa(e.index) + "@example.com", int64(e.score), e.value}
}

func elementKey(i int) string { return "key:" + strconv.FormatInt(1e11+int64(i), 10) }

// run makes the calls of the load.
func (l Load) run(write, read func(element)) {
	r := rand.New(rand.NewPCG(1, 2))
	letters := make([]byte, 64<<10)
	for i := range letters {
		letters[i] = byte('a' + r.IntN(26))
	}
	text := string(letters)
	value := func(bytes int) string { return text[r.IntN(4096):][:bytes] }
	at := func(i int, isNew bool) element {
		return element{elementKey(i / l.elements), i % l.elements, value(l.bytes), r.IntN(1e6), isNew}
	}

	n := l.keys * l.elements
	for i := range n {
		write(at(i, true))
	}
	for i := range l.calls {
		if e := at(r.IntN(n), false); i%5 == 0 {
			write(e)
		} else {
			read(e)
		}
	}

	// For each mean size, a cache gets new values of one and a half times its limit, and reads of recent ones.
	written := 0
	for _, size := range []int{300, 2500, 800} {
		for i := range l.limit * 3 / 2 / size {
			write(element{key: elementKey(written), value: value(size/2 + r.IntN(size))})
			written++
			for range 2 {
				read(element{key: elementKey(written - 1 - r.IntN(i/2+1))})
			}
		}
	}
}

// An elementKind is a data type, with its calls for Reside and for Redis.
type elementKind struct {
	calls    func(s *store.Store) (write, read func(element))
	commands func(send func(...string), e element) // sends the equivalent of write
}

var stringKind = elementKind{
	func(s *store.Store) (write, read func(element)) {
		str := func(e element) types.String[string] { return types.NewString[string](s, e.key) }
		return func(e element) { check(str(e).Set(ctx, e.value)) },
			func(e element) { ignoreResult(str(e).Get(ctx)) }
	},
	func(send func(...string), e element) { send("SET", e.key, e.value) },
}

var hashKind = elementKind{
	func(s *store.Store) (write, read func(element)) {
		hash := func(e element) types.Hash[string, string] { return types.NewHash[string, string](s, e.key) }
		return func(e element) { noError(hash(e).Set(ctx, e.field(), e.value)) },
			func(e element) { ignoreResult(hash(e).Get(ctx, e.field())) }
	},
	func(send func(...string), e element) { send("HSET", e.key, e.field(), e.value) },
}

var setKind = elementKind{
	func(s *store.Store) (write, read func(element)) {
		set := func(e element) types.Set[string] { return types.NewSet[string](s, e.key) }
		return func(e element) { noError(set(e).Add(ctx, e.member())) },
			func(e element) { noError(set(e).Contains(ctx, e.member())) }
	},
	func(send func(...string), e element) { send("SADD", e.key, e.member()) },
}

var listKind = elementKind{
	func(s *store.Store) (write, read func(element)) {
		list := func(e element) types.List[string] { return types.NewList[string](s, e.key) }
		write = func(e element) {
			if e.isNew {
				noError(list(e).PushBack(ctx, e.value))
			} else {
				check(list(e).Set(ctx, int64(e.index), e.value))
			}
		}
		return write, func(e element) { ignoreResult(list(e).Index(ctx, int64(e.index))) }
	},
	func(send func(...string), e element) {
		if e.isNew {
			send("RPUSH", e.key, e.value)
		} else {
			send("LSET", e.key, strconv.Itoa(e.index), e.value)
		}
	},
}

var zsetKind = elementKind{
	func(s *store.Store) (write, read func(element)) {
		zset := func(e element) types.ZSet[string] { return types.NewZSet[string](s, e.key) }
		return func(e element) { noError(zset(e).Add(ctx, e.member(), float64(e.score))) },
			func(e element) { ignoreResult(zset(e).Score(ctx, e.member())) }
	},
	func(send func(...string), e element) { send("ZADD", e.key, strconv.Itoa(e.score), e.member()) },
}

// recordKind is a table. Redis holds a hash of records, and a sorted set for each index.
var recordKind = elementKind{
	func(s *store.Store) (write, read func(element)) {
		t := noError(table.Open[int64, record](ctx, s, "records",
			table.NewIndex("email", func(r record) string { return r.Email }),
			table.NewIndex("score", func(r record) int64 { return r.Score })))
		return func(e element) { check(t.Set(ctx, int64(e.index), e.record())) },
			func(e element) { ignoreResult(t.Get(ctx, int64(e.index))) }
	},
	func(send func(...string), e element) {
		r := e.record()
		id := strconv.Itoa(e.index)
		score := strconv.Itoa(e.score)
		send("HSET", "records", id, r.Email+score+r.Text)
		send("ZADD", "score", score, id)
		send("ZADD", "email", "0", r.Email+"\x00"+id)
	},
}

var ctx = context.Background()

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func noError[T any](v T, err error) T {
	check(err)
	return v
}

func ignoreResult[T any](_ T, _ bool, err error) { check(err) }
