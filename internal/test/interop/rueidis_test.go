package interop

import (
	"testing"

	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"
)

// rueidisCases returns the rueidis test cases by command family. Each case starts with an empty server.
func rueidisCases() map[string]func(t *testing.T, c rueidis.Client) {
	return map[string]func(t *testing.T, c rueidis.Client){
		"strings":                 rueidisStrings,
		"bitmaps":                 rueidisBitmaps,
		"hyperloglogs":            rueidisHyperLogLogs,
		"lists":                   rueidisLists,
		"sets":                    rueidisSets,
		"sorted sets":             rueidisZSets,
		"places":                  rueidisGeo,
		"rare commands":           rueidisRare,
		"geo search by radius":    rueidisGeoRadius,
		"streams":                 rueidisStreams,
		"groups of consumers":     rueidisGroups,
		"hashes":                  rueidisHashes,
		"keys":                    rueidisKeys,
		"scans":                   rueidisScans,
		"pipeline":                rueidisPipeline,
		"automatic pipeline":      rueidisAutoPipeline,
		"messages":                rueidisPubSub,
		"transaction":             rueidisTransaction,
		"watch":                   rueidisWatch,
		"blocking":                rueidisBlocking,
		"end of a context":        rueidisContext,
		"errors":                  rueidisErrors,
		"large and binary values": rueidisBinary,
		"database":                rueidisDatabase,
		"kinds of replies":        rueidisKinds,
	}
}

func TestRueidis(t *testing.T) {
	eachServer(t, "", func(t *testing.T, addr string) {
		for _, two := range []bool{true, false} {
			t.Run(protocol(two), func(t *testing.T) {
				runCases(t, addr, newRueidis(t, rueidis.ClientOption{InitAddress: []string{addr}, AlwaysRESP2: two}), rueidisCases())
			})
		}
	})
}

func protocol(two bool) string {
	if two {
		return "RESP2"
	}
	return "RESP3"
}

func newRueidis(t testing.TB, o rueidis.ClientOption) rueidis.Client {
	o.DisableCache = o.AlwaysRESP2 // the client caches in RESP3 only
	c, err := rueidis.NewClient(o)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// expect returns a function that checks that a call succeeded and returned want. Use it as expect(t, want)(reply,
// err).
func expect[T any](t *testing.T, want T) func(T, error) {
	return func(got T, err error) {
		t.Helper()
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestRueidisPassword(t *testing.T) {
	eachServer(t, "secret", func(t *testing.T, addr string) {
		for _, two := range []bool{true, false} {
			t.Run(protocol(two), func(t *testing.T) {
				o := rueidis.ClientOption{InitAddress: []string{addr}, AlwaysRESP2: two, DisableCache: two, Password: "secret", SelectDB: 3}
				c := newRueidis(t, o)
				expect(t, "PONG")(c.Do(testContext(t), c.B().Ping().Build()).ToString())
				o.Password = "wrong"
				_, err := rueidis.NewClient(o)
				require.ErrorContains(t, err, "WRONGPASS")
				o.Password = ""
				_, err = rueidis.NewClient(o)
				require.ErrorContains(t, err, "NOAUTH")
			})
		}
	})
}

// TestRueidisSetsClientInfo checks CLIENT SETINFO, on Reside only because Redis 7.0 lacks it.
func TestRueidisSetsClientInfo(t *testing.T) {
	addr := startReside(t, "")
	for _, two := range []bool{true, false} {
		t.Run(protocol(two), func(t *testing.T) {
			c := newRueidis(t, rueidis.ClientOption{InitAddress: []string{addr}, ClientName: "me", AlwaysRESP2: two})
			info, err := c.Do(testContext(t), c.B().ClientInfo().Build()).ToString()
			require.NoError(t, err)
			require.Contains(t, info, " name=me ")
			require.Contains(t, info, " lib-name="+rueidis.LibName+" lib-ver="+rueidis.LibVer)
		})
	}
}

// rueidisKinds checks the raw reply types, which differ between RESP2 and RESP3.
func rueidisKinds(t *testing.T, c rueidis.Client) {
	ctx := testContext(t)
	reply := func(words ...string) rueidis.RedisMessage {
		m, err := c.Do(ctx, c.B().Arbitrary(words...).Build()).ToMessage()
		require.NoError(t, err)
		return m
	}
	for _, words := range [][]string{{"HSET", "h", "f", "v"}, {"SADD", "s", "m"}, {"ZADD", "z", "1.5", "m"}} {
		added := reply(words...)
		expect(t, int64(1))(added.AsInt64())
	}
	hello := reply("HELLO")
	hash, set, score := reply("HGETALL", "h"), reply("SMEMBERS", "s"), reply("ZSCORE", "z", "m")
	require.True(t, set.IsArray())
	require.Equal(t, hello.IsMap(), hash.IsMap())
	require.Equal(t, hello.IsMap(), score.IsFloat64())
	require.NotEqual(t, hello.IsMap(), score.IsString())
}
