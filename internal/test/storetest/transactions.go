package storetest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// notInRemoteTx matches the methods that a remote transaction does not support, such as those that apply to all
// keys.
var notInRemoteTx = regexp.MustCompile(`^Store\.(Scan|Keys|Len|RandomKey|Frequency)$`)

// CompareTransactions runs n random transactions on both stores, and compares their results and effects. fieldTTLs says
// whether far supports the TTLs of hash fields.
func CompareTransactions(t *testing.T, here, far *store.Store, n int, fieldTTLs bool) {
	r := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	themes := []string{"String", "Counter", "Bitmap BitField", "HyperLogLog", "List", "List types", "Set", "ZSet", "ZSet", "ZSet types", "Hash", "Struct Struct Hash", "Geo", "Stream Group"}
	for i := range n {
		if i%100 == 0 {
			require.NoError(t, errors.Join(here.FlushAll(t.Context()), far.FlushAll(t.Context())))
		}
		theme := themes[r.IntN(len(themes))]
		plan := txPlan{seed: r.Uint64(), kinds: strings.Fields(strings.Repeat(theme+" ", 8) + "Store"), fieldTTLs: fieldTTLs}
		want := plan.run(t, here)
		got := plan.run(t, far)
		require.Equal(t, want, got, "transaction %d", i)
		require.Equal(t, Contents(t, here), Contents(t, far), "after transaction %d:\n%s", i, strings.Join(want, "\n"))
	}
}

// txPlan determines a random transaction.
type txPlan struct {
	seed      uint64
	kinds     []string
	fieldTTLs bool
}

var errRollback = errors.New("rolled back by the test")

// run runs the transaction, and returns a line for each call.
func (p txPlan) run(t *testing.T, s *store.Store) (lines []string) {
	err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		r := rand.New(rand.NewPCG(p.seed, 0))
		lines = nil
		for range 1 + r.IntN(25) {
			c := newCallOf(tx, r.Uint64(), p.kinds)
			unsupported := !p.fieldTTLs && needsRedis8.MatchString(c.name)
			if !c.fn.IsValid() || notInRemoteTx.MatchString(c.name) || unsupported {
				continue
			}
			text, err := c.run(ctx)
			lines = append(lines, fmt.Sprintf("%s of %s%v: %s %s", c.name, c.key, arguments(c), text, kindOf(err)))
			if diverging.MatchString(c.name) {
				must(tx.Delete(ctx, c.key))
			}
		}
		if r.IntN(10) == 0 {
			return errRollback
		}
		return nil
	})
	return append(lines, fmt.Sprint(err))
}

// arguments returns a call's arguments as text that is the same for every store.
func arguments(c call) (args []string) {
	for _, v := range c.args[1:] {
		switch x := v.Interface().(type) {
		case store.DB:
		case interface{ Key() string }:
			args = append(args, x.Key())
		default:
			args = append(args, fmt.Sprintf("%q", fmt.Sprint(x)))
		}
	}
	return args
}

// Contents returns the value of every key, and its TTL to the nearest hour.
func Contents(t *testing.T, s *store.Store) map[string]string {
	ctx := t.Context()
	all := map[string]string{}
	for _, key := range must(s.Keys(ctx, "*")) {
		ttl, _, err := s.TTL(ctx, key)
		require.NoError(t, err)
		all[key] = fmt.Sprint(ttl.Round(time.Hour), " ", ValueOf(ctx, s, key))
	}
	return all
}

// ValueOf returns the value of a key as text that is the same for every store.
func ValueOf(ctx context.Context, st *store.Store, key string) string {
	switch must(st.Type(ctx, key)) {
	case store.ListType:
		return fmt.Sprintf("list %q", must(types.NewList[string](st, key).Range(ctx, 0, -1)))
	case store.SetType:
		return fmt.Sprintf("set %q", slices.Sorted(slices.Values(must(types.NewSet[string](st, key).Members(ctx)))))
	case store.ZSetType:
		members := must(types.NewZSet[string](st, key).Range(ctx, types.ByRank(0, -1)))
		for i := range members {
			members[i].Score += 0 // some servers keep -0
		}
		return fmt.Sprint("zset ", members)
	case store.HashType:
		pairs := must(types.NewHash[string, string](st, key).Entries(ctx))
		slices.SortFunc(pairs, func(a, b types.Pair[string, string]) int { return strings.Compare(a.Key, b.Key) })
		return fmt.Sprintf("hash %q", pairs)
	case store.JSONType:
		return fmt.Sprintf("JSON %s", must(types.NewDocument[json.RawMessage](st, key).Values(ctx)))
	case store.BloomType:
		return fmt.Sprint("Bloom filter of ", must(types.NewBloomFilter[string](st, key).Len(ctx)))
	case store.StreamType:
		stream := types.NewStream[string](st, key)
		pending, err := stream.Group("g").Pending(ctx, types.EntryID{}, types.LastID, 0)
		for i := range pending {
			pending[i].Idle = 0
		}
		// A scan for idle messages drops deleted entries: immediately in a local store, but only when they are idle
		// on a server.
		entries := must(stream.Range(ctx, types.EntryID{}, types.LastID, 0))
		pending = slices.DeleteFunc(pending, func(p types.Pending) bool {
			return !slices.ContainsFunc(entries, func(e types.Entry[string]) bool { return e.ID == p.ID })
		})
		return fmt.Sprint("stream ", pending, kindOf(err), entries)
	}
	if strings.Contains(key, "hll") { // encodings differ
		return fmt.Sprint(types.NewHyperLogLog[string](st, key).Count(ctx))
	}
	return fmt.Sprintf("string %q", value(types.NewString[string](st, key).Get(ctx)))
}
