package instructions

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

var (
	valgrind = flag.String("valgrind", "", "the Valgrind program; without it, the test is skipped")
	callName = flag.String("call", "", "internal: run this call instead of the tests")
	bulkName = flag.String("bulk", "", "internal: run this bulk call instead of the tests")
	repeats  = flag.Int("repeats", 0, "internal: the number of times to run -call or -bulk")
)

// A call is a call on data that fits in the processor's cache.
type call struct {
	name    string
	ceiling int // instructions on amd64, with the Go version of go.work; 5 to 10 percent above the last measurement
	run     func(key string) error
}

// An account is a value, a member, or a record of a table.
type account struct {
	Email  string
	Visits int
}

// A post is a struct that needs reflection, unlike an account.
type post struct {
	Title string
	Tags  []string
}

// A profile is stored as the fields of a hash.
type profile struct {
	Name   string `redis:"name"`
	Email  string `redis:"email"`
	Visits int    `redis:"visits"`
	Admin  bool   `redis:"admin"`
}

func calls(s *store.Store) ([]call, error) {
	ctx := context.Background()
	byEmail := table.NewIndex("email", func(a account) string { return a.Email }).Unique()
	accounts, err := table.Open[string](ctx, s, "accounts", byEmail)
	if err != nil {
		return nil, err
	}
	counter := types.NewCounter(s, "counter")
	hash := types.NewHash[string, string](s, "hash")
	list := types.NewList[string](s, "list")
	set := types.NewSet[string](s, "set")
	zset := types.NewZSet[string](s, "zset")
	members := types.NewSet[account](s, "members")
	numbers := types.NewSet[uint32](s, "numbers")
	posts := types.NewSet[post](s, "posts")
	feed := types.NewList[post](s, "feed")
	tags := []string{"a", "b"}
	if _, err := feed.PushBack(ctx, slices.Repeat([]post{{"title", tags}}, 10)...); err != nil {
		return nil, err
	}
	profiles := types.NewStruct[profile](s, "profile")
	if err := profiles.Set(ctx, profile{"Ada", "ada@example.com", 17, true}); err != nil {
		return nil, err
	}
	mid, err := newMidSized(ctx, s)
	if err != nil {
		return nil, err
	}
	get := func(key string) error {
		_, _, err := types.NewString[string](s, key).Get(ctx)
		return err
	}

	return []call{
		{"string set", 930, func(key string) error { return types.NewString[string](s, key).Set(ctx, key) }},
		{"string set with TTL", 1160, func(key string) error {
			return types.NewString[string](s, key).SetFor(ctx, key, time.Hour)
		}},
		{"string get", 760, get},
		{"string get, missing", 500, func(key string) error { return get(key[1:]) }},
		{"counter incr", 1060, func(string) error {
			_, err := counter.Incr(ctx)
			return err
		}},
		{"hash set", 1210, func(key string) error {
			_, err := hash.Set(ctx, key, key)
			return err
		}},
		{"hash get", 1030, func(key string) error {
			_, _, err := hash.Get(ctx, key)
			return err
		}},
		{"list push and pop", 2090, func(key string) error {
			if _, err := list.PushBack(ctx, key); err != nil {
				return err
			}
			_, _, err := list.PopFront(ctx)
			return err
		}},
		{"set add", 1030, func(key string) error {
			_, err := set.Add(ctx, key)
			return err
		}},
		{"set contains", 785, func(key string) error {
			_, err := set.Contains(ctx, key)
			return err
		}},
		{"zset add", 1020, func(key string) error {
			_, err := zset.Add(ctx, key, 1)
			return err
		}},
		{"zset score", 805, func(key string) error {
			_, _, err := zset.Score(ctx, key)
			return err
		}},
		{"small hash set", 2320, func(key string) error {
			_, err := smallHash(s, key).Set(ctx, "field5", key)
			return err
		}},
		{"small hash get", 1610, func(key string) error {
			_, _, err := smallHash(s, key).Get(ctx, "field5")
			return err
		}},
		{"small list set", 6550, func(key string) error { return smallList(s, key).Set(ctx, 5, key) }},
		{"small zset incr", 2650, func(key string) error {
			_, err := smallZSet(s, key).Incr(ctx, "field5", 1)
			return err
		}},
		{"mid-sized hash get", 1300, func(string) error {
			_, _, err := mid.hash.Get(ctx, mid.nextMember())
			return err
		}},
		{"mid-sized set contains", 1030, func(string) error {
			_, err := mid.set.Contains(ctx, mid.nextMember())
			return err
		}},
		{"mid-sized zset score", 1030, func(string) error {
			_, _, err := mid.zset.Score(ctx, mid.nextMember())
			return err
		}},
		{"mid-sized zset incr", 1720, func(string) error {
			_, err := mid.zset.Incr(ctx, mid.nextMember(), float64(mid.next%50))
			return err
		}},
		{"struct set", 2180, func(key string) error { return types.NewString[account](s, "struct").Set(ctx, account{key, 1}) }},
		{"struct get", 2080, func(string) error {
			_, _, err := types.NewString[account](s, "struct").Get(ctx)
			return err
		}},
		{"struct in hash get", 6650, func(string) error {
			_, _, err := profiles.Get(ctx)
			return err
		}},
		{"struct add", 2430, func(key string) error {
			_, err := members.Add(ctx, account{key, 1})
			return err
		}},
		{"struct contains, missing", 1770, func(key string) error {
			_, err := members.Contains(ctx, account{key, 2})
			return err
		}},
		{"struct with slice add", 3290, func(key string) error {
			_, err := posts.Add(ctx, post{key, tags})
			return err
		}},
		{"struct with slice remove from list, missing", 4520, func(key string) error {
			_, err := feed.Remove(ctx, 0, post{key, tags})
			return err
		}},
		{"unsigned add", 1050, func(key string) error {
			_, err := numbers.Add(ctx, uint32(key[len(key)-1]))
			return err
		}},
		{"table set", 10300, func(key string) error { return accounts.Set(ctx, key, account{Email: key}) }},
		{"table get", 2430, func(key string) error {
			_, _, err := accounts.Get(ctx, key)
			return err
		}},
		{"table update", 15900, func(key string) error {
			return accounts.Update(ctx, key, func(a *account) error {
				a.Visits++
				return nil
			})
		}},
		{"table values", 16800, func(key string) error {
			_, err := accounts.Values(ctx, byEmail.From(key).Limit(4))
			return err
		}},
		{"table count", 9000, func(string) error {
			_, err := accounts.Len(ctx)
			return err
		}},
	}, nil
}

// Each key has collections of ten elements. They are packed, because none of them gets most of the writes.
func smallHash(s *store.Store, key string) types.Hash[string, string] {
	return types.NewHash[string, string](s, key[2:])
}
func smallList(s *store.Store, key string) types.List[string] {
	return types.NewList[string](s, key[3:])
}
func smallZSet(s *store.Store, key string) types.ZSet[string] {
	return types.NewZSet[string](s, key[4:])
}

func fillSmall(ctx context.Context, s *store.Store, key string) error {
	for i := range 10 {
		field := "field" + strconv.Itoa(i)
		_, hashErr := smallHash(s, key).Set(ctx, field, key)
		_, listErr := smallList(s, key).PushBack(ctx, key)
		_, zsetErr := smallZSet(s, key).Add(ctx, field, float64(i))
		if err := cmp.Or(hashErr, listErr, zsetErr); err != nil {
			return err
		}
	}
	return nil
}

// midSized has collections of 100 e-mail addresses, which have the same length and suffix. They are too long to be
// packed, and too short for hash tables.
type midSized struct {
	hash    types.Hash[string, string]
	set     types.Set[string]
	zset    types.ZSet[string]
	members []string
	next    int
}

func newMidSized(ctx context.Context, s *store.Store) (*midSized, error) {
	m := &midSized{
		hash: types.NewHash[string, string](s, "mid-sized hash"),
		set:  types.NewSet[string](s, "mid-sized set"),
		zset: types.NewZSet[string](s, "mid-sized zset"),
	}
	for i := range 100 {
		member := fmt.Sprintf("user%04d@example.com", i)
		m.members = append(m.members, member)
		_, hashErr := m.hash.Set(ctx, member, "sixteen bytes...")
		_, setErr := m.set.Add(ctx, member)
		_, zsetErr := m.zset.Add(ctx, member, float64(i))
		if err := cmp.Or(hashErr, setErr, zsetErr); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// nextMember returns each member in turn.
func (m *midSized) nextMember() string {
	m.next++
	return m.members[m.next%len(m.members)]
}

// runCall fills a store, and then makes the named call n times.
func runCall(name string, n int) error {
	ctx := context.Background()
	s := store.New(store.Options{})
	keys := make([]string, 1024)
	for i := range keys {
		keys[i] = fmt.Sprintf("key:%012d", i)
		if err := fillSmall(ctx, s, keys[i]); err != nil {
			return err
		}
	}

	all, err := calls(s)
	if err != nil {
		return err
	}
	var selected call
	for _, c := range all {
		if c.name == name {
			selected = c
		}
		if strings.Contains(c.name, "TTL") {
			continue // the other calls are measured on keys without one
		}
		for _, key := range keys {
			if err := c.run(key); err != nil {
				return err
			}
		}
	}
	if _, err := types.NewList[string](s, "list").PushBack(ctx, keys...); err != nil {
		return err
	}

	for i := range n {
		if err := selected.run(keys[i%len(keys)]); err != nil {
			return err
		}
	}
	return nil
}

func TestMain(m *testing.M) {
	flag.Parse()
	var err error
	switch {
	case *callName != "":
		err = runCall(*callName, *repeats)
	case *bulkName != "":
		err = runBulkCall(*bulkName, *repeats)
	default:
		os.Exit(m.Run())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

var totalPattern = regexp.MustCompile(`I +refs: +([\d,]+)`)

// count returns the number of instructions of a process that makes a call n times. The flag selector names the call.
func count(t *testing.T, selector string, n int) int64 {
	cmd := exec.CommandContext(t.Context(), *valgrind, "--tool=cachegrind", "--cache-sim=no",
		"--cachegrind-out-file="+os.DevNull, os.Args[0], selector, "-repeats", strconv.Itoa(n))
	// The collector and the scheduler would add instructions that depend on timing.
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=off", "GODEBUG=asyncpreemptoff=1")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	match := totalPattern.FindSubmatch(out)
	require.NotNil(t, match, "%s", out)
	total, err := strconv.ParseInt(strings.ReplaceAll(string(match[1]), ",", ""), 10, 64)
	require.NoError(t, err)
	return total
}

// checkCeiling limits the instructions of one of n calls. setup is the count of a process that makes none.
func checkCeiling(t *testing.T, selector string, n int, setup int64, ceiling int) {
	// Each process has its own hash seeds, and an unlucky one makes the probes for a key longer.
	total := min(count(t, selector, n), count(t, selector, n), count(t, selector, n))
	perCall := int((total - setup) / int64(n))
	t.Logf("%d instructions; the ceiling is %d", perCall, ceiling)
	require.LessOrEqual(t, perCall, ceiling)
}

func TestInstructionsPerCall(t *testing.T) {
	if *valgrind == "" || runtime.GOARCH != "amd64" {
		t.Skip("needs -valgrind, on amd64")
	}
	const n = 200_000
	setup := count(t, "-call=none", 0)
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	all, err := calls(s)
	require.NoError(t, err)
	for _, c := range all {
		t.Run(c.name, func(t *testing.T) { checkCeiling(t, "-call="+c.name, n, setup, c.ceiling) })
	}
}
