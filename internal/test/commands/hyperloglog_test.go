package commands

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestHyperLogLogMatchesRedis adds the same elements on both servers and compares the raw values and the estimates.
// Finally each server restores the other's DUMP payloads.
func TestHyperLogLogMatchesRedis(t *testing.T) {
	testenv.Sequential(t)
	both := [2]*oracle.Client{dial(t, oracle.StartRedis(t), 2), dial(t, newSubject(t).addr, 2)}
	for _, c := range both {
		defer c.Close()
	}
	same := func(line ...string) oracle.Value {
		t.Helper()
		want, err := both[0].Do(line...)
		require.NoError(t, err)
		got, err := both[1].Do(line...)
		require.NoError(t, err)
		if want.String() != got.String() {
			require.Failf(t, "replies differ", "%.100q\n redis %.3000s\nreside %.3000s", line, want, got)
		}
		return got
	}
	r := rand.New(rand.NewPCG(1, 2))
	for _, limit := range []string{"0", "100", "3000", "16000"} {
		same("FLUSHALL")
		same("CONFIG", "SET", "hll-sparse-max-bytes", limit)
		for i := range testenv.Long(400, 150) {
			key := "k" + strconv.Itoa(r.IntN(4))
			line := []string{"PFADD", key}
			for range 1 + r.IntN(1+i) {
				line = append(line, strconv.FormatUint(r.Uint64()>>r.IntN(64), 36))
			}
			same(line...)
			same("GET", key)
			if i%5 == 0 {
				same("PFCOUNT", key)
				same("PFCOUNT", "k0", "k1", "k2", "k3")
				same("GET", key)
			}
			if i%25 == 0 {
				other := "k" + strconv.Itoa(r.IntN(6))
				same("PFMERGE", other, key)
				same("GET", other)
			}
		}
		for _, key := range []string{"k0", "k1", "k2", "k3"} {
			for i, from := range both {
				dumped, err := from.Do("DUMP", key)
				require.NoError(t, err)
				v, err := both[1-i].Do("RESTORE", key+strconv.Itoa(i), "0", dumped.Text)
				require.NoError(t, err)
				require.Equal(t, "+OK", v.String())
				v, err = both[1-i].Do("PFCOUNT", key+strconv.Itoa(i), key)
				require.NoError(t, err)
				require.Equal(t, same("PFCOUNT", key, key), v)
			}
		}
	}
}

// TestPFCountOnFollowerDoesNotWrite checks that PFCOUNT caches its estimate on a primary but not on a follower.
func TestPFCountOnFollowerDoesNotWrite(t *testing.T) {
	ctx, k := t.Context(), engine.KeyOf([]byte("k"))
	primary, follower := engine.New(engine.Options{}), engine.New(engine.Options{Replica: true})
	defer primary.Close()
	defer follower.Close()
	var log recorder
	primary.Attach(primary.Tap(log.sink))
	count := func(e *engine.Engine) {
		t.Helper()
		n, err := command.Value(ctx, &command.Target{Engine: e}, command.PFCount, k, command.KeysArgs{Keys: []engine.Key{k}})
		require.NoError(t, err)
		require.EqualValues(t, 2, n)
	}
	_, err := command.Value(ctx, &command.Target{Engine: primary}, command.PFAdd, k, command.PFAddArgs{Key: k, Elements: [][]byte{[]byte("a"), []byte("b")}})
	require.NoError(t, err)
	require.NoError(t, follower.Apply(log.records[0]))
	was := follower.Dump()
	count(follower)
	require.Equal(t, was, follower.Dump())
	count(primary)
	count(primary)
	require.Len(t, log.records, 2)
	require.NoError(t, follower.Apply(log.records[1]))
	require.Equal(t, primary.Dump(), follower.Dump())
	count(follower)
}
