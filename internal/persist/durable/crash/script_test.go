package crash

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// counting is a script that writes several keys but declares only the first. It is slow, so that most kills
// interrupt it.
const counting = `local n = redis.call('INCR', KEYS[1])
for i = 1, 100000 do end
redis.call('DECR', 'behind ' .. KEYS[1])
redis.call('INCR', 'all')
return n`

// TestKilledScripts repeatedly kills a server that is running scripts. Each script must be recovered atomically,
// and no acknowledged script may be lost.
func TestKilledScripts(t *testing.T) {
	seed := testenv.SeedOr(t, *killSeed)
	rng, dir, ran := rand.New(rand.NewPCG(seed, 0)), t.TempDir(), int64(0)
	for i := range *kills {
		name := fmt.Sprintf("kill %d", i)
		var told [clientsOfAVictim]int64
		serveAndKill(t, dir, store.SyncAlways, rng, func(conn net.Conn, c int, _ *rand.Rand, acked func()) {
			told[c] = count(t, conn, c, acked)
		})
		s, err := store.Open(dir, store.Options{})
		require.NoError(t, err, name)
		ran = 0
		for c := range clientsOfAVictim {
			n := valueOf(t, clientCounter(s, c))
			require.GreaterOrEqual(t, n, told[c], "%s: client %d must not lose an acknowledged script", name, c)
			require.Equal(t, -n, valueOf(t, types.NewCounter(s, fmt.Sprint("behind client", c))),
				"%s: the scripts of client %d must be atomic", name, c)
			ran += n
		}
		require.Equal(t, ran, valueOf(t, types.NewCounter(s, "all")), name)
		require.NoError(t, s.Close())
	}
	require.Positive(t, ran, "expected some scripts to have run")
	t.Logf("%d scripts", ran)
}

// count runs the script until the server is killed, and returns the last reply.
func count(t *testing.T, conn net.Conn, client int, acked func()) (last int64) {
	c := oracle.NewClient(conn)
	defer c.Close()
	// On a busy machine a script can exceed the default threshold, and the other clients would get BUSY errors.
	if v, err := c.Do("CONFIG", "SET", "busy-reply-threshold", "3600000"); err == nil && v.String() != "+OK" {
		t.Errorf("CONFIG SET returned %s, want +OK", v)
	}
	for {
		v, err := c.Do("EVAL", counting, "1", fmt.Sprint("client", client))
		if err != nil {
			return last
		}
		if _, err := fmt.Sscanf(v.String(), ":%d", &last); err != nil {
			t.Errorf("got the reply %s, want an integer", v)
			return last
		}
		acked()
	}
}

func valueOf(t *testing.T, c types.Counter) int64 {
	t.Helper()
	n, _, err := c.Get(t.Context())
	require.NoError(t, err)
	return n
}
