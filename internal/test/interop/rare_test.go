package interop

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gomodule/redigo/redis"
	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"
)

// rareCalls uses do to send rarely used stream, bitmap, HyperLogLog and geospatial commands, and checks the
// replies.
func rareCalls(t *testing.T, do func(words []string) (any, error)) {
	for _, c := range [][2]string{
		{"GEOADD g 13.361389 38.115556 Palermo 15.087269 37.502669 Catania", "2"},
		{"GEOHASH g Palermo", "[sqc8b49rny0]"},
		{"GEOPOS g Palermo", "[[13.3613893389701"},
		{"GEORADIUS_RO g 15 37 100 km", "[Catania]"},
		{"GEORADIUSBYMEMBER g Palermo 200 km DESC", "[Catania Palermo]"},
		{"GEORADIUSBYMEMBER_RO g Palermo 1 km", "[Palermo]"},
		{"GEOSEARCHSTORE near g FROMMEMBER Palermo BYBOX 400 400 km", "2"},
		{"SETBIT b 1 1", "0"}, {"BITFIELD_RO b GET u8 0", "[64]"},
		{"PFADD h a", "1"}, {"PFDEBUG ENCODING h", "sparse"},
		{"XADD x 1 f v", "1-0"}, {"XSETID x 5-5", "OK"}, {"XADD x 5-* f v", "5-6"},
	} {
		got, err := do(strings.Fields(c[0]))
		require.NoError(t, err, c[0])
		require.True(t, strings.HasPrefix(fmt.Sprint(readable(got)), c[1]), "%s: %v", c[0], got)
	}
}

func readable(reply any) any {
	switch v := reply.(type) {
	case []byte:
		return string(v)
	case []any:
		for i := range v {
			v[i] = readable(v[i])
		}
	}
	return reply
}

func redigoRare(t *testing.T, p *redis.Pool) {
	c := redigoConn(t, p)
	rareCalls(t, func(words []string) (any, error) { return c.Do(words[0], redis.Args{}.AddFlat(words[1:])...) })
}

func rueidisRare(t *testing.T, c rueidis.Client) {
	rareCalls(t, func(words []string) (any, error) {
		return c.Do(testContext(t), c.B().Arbitrary(words...).Build()).ToAny()
	})
}
