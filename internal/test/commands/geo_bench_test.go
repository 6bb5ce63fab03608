package commands

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
)

// BenchmarkNearby runs GEOSEARCH over 100,000 locations in an area 1,000 km across, on Reside and on Redis, both
// over a connection.
func BenchmarkNearby(b *testing.B) {
	for _, peer := range []string{"reside", "redis"} {
		var addr string
		if peer == "redis" {
			addr = oracle.StartRedis(b)
		} else {
			addr = newSubject(b).addr
		}
		c := dial(b, addr, 3)
		defer c.Close()
		r := rand.New(rand.NewPCG(1, 2))
		for range 100 {
			line := []string{"GEOADD", "k"}
			for range 1000 {
				line = append(line, fmt.Sprint(5+10*r.Float64()), fmt.Sprint(45+10*r.Float64()), fmt.Sprint("place", r.Uint32()))
			}
			_, err := c.Do(line...)
			require.NoError(b, err)
		}
		for _, op := range []string{
			"BYRADIUS 1 km", "BYRADIUS 20 km WITHDIST", "BYRADIUS 20 km ASC COUNT 10", "BYRADIUS 300 km ASC COUNT 10", "BYRADIUS 300 km COUNT 10 ANY", "BYBOX 100 100 km",
		} {
			b.Run(fmt.Sprintf("op=%s/peer=%s", strings.ReplaceAll(op, " ", "_"), peer), func(b *testing.B) {
				found := 0
				for b.Loop() {
					line := append([]string{"GEOSEARCH", "k", "FROMLONLAT", fmt.Sprint(7 + 6*r.Float64()), fmt.Sprint(47 + 6*r.Float64())}, strings.Fields(op)...)
					v, err := c.Do(line...)
					require.NoError(b, err)
					found += len(v.Elems)
				}
				b.ReportMetric(float64(found)/float64(b.N), "places/op")
			})
		}
	}
}
