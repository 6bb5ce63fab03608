package exchange

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
)

// TestPayloadExchangeWithRedis checks DUMP and RESTORE in both directions, for all types at sizes around the
// encoding thresholds.
func TestPayloadExchangeWithRedis(t *testing.T) {
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	exchange(t, dial(t, serve(t, s)), dial(t, oracle.StartRedis(t)))
}

// exchange moves all keys from one server to another by DUMP and RESTORE, both ways.
func exchange(t *testing.T, ours, redis *oracle.Client) {
	old := do(t, redis, "PEXPIRETIME", "").Kind == '-'
	for _, c := range []struct{ from, to *oracle.Client }{{ours, redis}, {redis, ours}} {
		do(t, c.from, "FLUSHALL")
		do(t, c.to, "FLUSHALL")
		fill(t, c.from)
		if !old {
			require.Equal(t, "OK", do(t, c.to, "FUNCTION", "RESTORE", do(t, c.from, "FUNCTION", "DUMP").Text, "FLUSH").Text)
		}
		for _, db := range []string{"3", "15", "0"} {
			do(t, c.from, "SELECT", db)
			do(t, c.to, "SELECT", db)
			for _, k := range do(t, c.from, "KEYS", "*").Elems {
				at := do(t, c.from, "PEXPIRETIME", k.Text)
				if at.Text == "-1" || at.Kind == '-' { // no TTL, or Redis 6, which lacks PEXPIRETIME
					at.Text = "0"
				}
				if old && c.from == ours && do(t, ours, "TYPE", k.Text).Text == "stream" {
					do(t, ours, "DEL", k.Text) // the payload requires Redis 7.0 or later
					continue
				}
				payload := do(t, c.from, "DUMP", k.Text).Text
				require.Equal(t, "OK", do(t, c.to, "RESTORE", k.Text, at.Text, payload, "ABSTTL").Text, "%q", k.Text)
			}
		}
		from, to := oracle.Contents(t, c.from), oracle.Contents(t, c.to)
		if old {
			from, to = oracle.WithoutTTLs(from), oracle.WithoutTTLs(to)
		}
		require.Equal(t, from, to)
		requireStringsAlike(t, ours, redis)
	}
}

// TestPayloadPreservesFieldTTLs uses no oracle, because redis-server 7.0.15 has no field TTLs.
func TestPayloadPreservesFieldTTLs(t *testing.T) {
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	c := dial(t, serve(t, s))
	do(t, c, "HSET", "h", "a", "1", "b", "2", "c", "3")
	do(t, c, "HPEXPIREAT", "h", "4000000000007", "FIELDS", "1", "b")
	do(t, c, "HPEXPIREAT", "h", "4000000000000", "FIELDS", "1", "c")
	payload := do(t, c, "DUMP", "h").Text
	require.Equal(t, "OK", do(t, c, "RESTORE", "copy", "0", payload).Text)
	for _, cmd := range [][]string{{"HGETALL"}, {"HPEXPIRETIME", "FIELDS", "3", "a", "b", "c"}} {
		get := func(key string) oracle.Value { return do(t, c, append([]string{cmd[0], key}, cmd[1:]...)...) }
		require.Equal(t, get("h"), get("copy"))
	}
}
