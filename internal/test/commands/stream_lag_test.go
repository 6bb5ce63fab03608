package commands

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestLagCountsUnreadEntries checks that a reported lag is exact, and that Reside reports one whenever Redis does.
func TestLagCountsUnreadEntries(t *testing.T) {
	testenv.Sequential(t)
	for _, name := range []string{"redis-7.2", "redis-8.8"} {
		t.Run(name, func(t *testing.T) {
			own, redis := oracle.NodeAt(t, newSubject(t).addr), oracle.NodeAt(t, oracle.StartOther(t, name))
			query := func(n *oracle.Node, args ...string) []oracle.Value {
				v, err := n.Do(args...)
				require.NoError(t, err)
				return v.Elems
			}
			const lastID, entriesRead, lag = 7, 9, 11
			rng := testenv.Rand(t, 0)
			for range testenv.Long(1000, 30) {
				lines := []string{"DEL s", "XGROUP CREATE s g 0 MKSTREAM" + []string{"", " ENTRIESREAD 0"}[rng.IntN(2)]}
				added := 0
				for range 25 {
					recent := strconv.Itoa(max(added-rng.IntN(4), 0))
					switch n := rng.IntN(16); {
					case n < 7:
						added++
						lines = append(lines, fmt.Sprintf("XADD s %d f v", added))
					case n < 11:
						lines = append(lines, fmt.Sprintf("XREADGROUP GROUP g c COUNT %d STREAMS s >", 1+rng.IntN(2)))
					case n < 14:
						lines = append(lines, "XDEL s "+recent)
					case n < 15:
						lines = append(lines, "XTRIM s MINID "+recent)
					default:
						lines = append(lines, "XGROUP SETID s g "+recent)
					}
				}

				for i, line := range lines {
					require.Equal(t, redis.Ask(line), own.Ask(line))
					if i == 0 {
						continue
					}
					got, want := query(own, "XINFO", "GROUPS", "s")[0].Elems, query(redis, "XINFO", "GROUPS", "s")[0].Elems
					unread := strconv.Itoa(len(query(own, "XRANGE", "s", "("+got[lastID].Text, "+")))
					history := strings.Join(lines[:i+1], "\n")
					if got[lag].Kind == ':' || want[lag].Text == unread {
						require.Equal(t, unread, got[lag].Text, history)
					}
					if name == "redis-8.8" {
						require.Equal(t, want[entriesRead:], got[entriesRead:], history)
					}
				}
			}
		})
	}
}
