package crash

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// For a longer run, at about ten kills per second:
//
//	go test ./internal/persist/durable/crash -run TestKilled -kills 1000 -timeout 1h
var (
	kills    = flag.Int("kills", 10, "how many processes TestKilledProcesses and TestKilledServers kill, by each policy")
	killSeed = flag.Uint64("kills.seed", 0, "seed of these tests, in place of RESIDE_SEED")
)

// TestKilledProcesses repeatedly kills a process under load, including while it opens the store, saves, or trims
// the log. Transactions must be atomic, and no acknowledged transaction may be lost.
func TestKilledProcesses(t *testing.T) {
	seed := testenv.SeedOr(t, *killSeed)
	for name, v := range map[string]victims{"always": {policy: store.SyncAlways, maxAcks: 400}, "everysec": {policy: store.SyncEverySecond, maxAcks: 10_000}} {
		t.Run(name, func(t *testing.T) {
			v.t, v.dir, v.found = t, t.TempDir(), make([]int, writersOfAVictim)
			v.rng = rand.New(rand.NewPCG(seed, uint64(v.policy)))
			for i := range *kills {
				v.round(fmt.Sprintf("kill %d", i))
			}
			v.verify("in the end")
			require.Positive(t, v.acked, "expected some acknowledged transactions")
			require.Positive(t, v.kept(), "expected some transactions to be recovered")
			t.Logf("%d transactions were acknowledged, %d recovered", v.acked, v.kept())
		})
	}
}

// victims runs and kills a series of processes that share one directory.
type victims struct {
	t       *testing.T
	dir     string
	policy  store.Sync
	rng     *rand.Rand
	found   []int // recovered transactions per writer
	acks    []killAck
	acked   int
	maxAcks int // maximum acknowledgments before a process is killed
}

func (v *victims) kept() (n int) {
	for _, f := range v.found {
		n += f
	}
	return n
}

// round starts a process, kills it, and usually verifies the directory.
func (v *victims) round(name string) {
	v.t.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%s", victimDir, v.dir),
		fmt.Sprintf("%s=%d", victimPolicy, v.policy), fmt.Sprintf("%s=%d", victimSeed, v.rng.Uint64()))
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	require.NoError(v.t, err)
	require.NoError(v.t, cmd.Start())
	acks := make(chan []killAck)
	go v.listen(out, 1+v.rng.IntN(v.maxAcks), cmd.Process.Kill, acks)
	if v.rng.IntN(2) == 0 { // otherwise listen kills it
		<-time.After(time.Duration(v.rng.IntN(200)) * time.Millisecond)
		_ = cmd.Process.Kill() // it may have exited already
	}
	got := <-acks
	require.True(v.t, testenv.Killed(cmd.Wait()), name)
	v.acked += len(got)
	if v.acks = append(v.acks, got...); v.rng.IntN(3) > 0 { // otherwise the next process recovers it
		v.verify(name)
	}
}

// killAck is an acknowledged transaction of a writer.
type killAck struct{ writer, n int }

// listen reads acknowledgments from out until EOF and sends them on acks. It calls kill when their number reaches
// the given limit.
func (v *victims) listen(out io.Reader, most int, kill func() error, acks chan<- []killAck) {
	var got []killAck
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		var a killAck
		if n, err := fmt.Sscanf(lines.Text(), "%d %d", &a.writer, &a.n); n != 2 || err != nil {
			v.t.Errorf("unexpected output from a child process: %q", lines.Text())
		}
		if got = append(got, a); len(got) == most {
			_ = kill() // it may have exited already
		}
	}
	acks <- got
}

// verify opens the store that a killed process left and checks its contents.
func (v *victims) verify(name string) {
	v.t.Helper()
	s, err := store.Open(v.dir, store.Options{Durability: store.Durability{Sync: v.policy}})
	require.NoError(v.t, err, name)
	total := 0
	for w := range v.found {
		n := transactionsOf(v.t, s, w, name)
		require.GreaterOrEqual(v.t, n, v.found[w], "%s: previously recovered transactions must still exist", name)
		v.found[w] = n
		total += n
	}
	require.EqualValues(v.t, total, s.Position(), "%s: each transaction must advance the position by one", name)
	require.Zero(v.t, sumOfAccounts(v.t, s), "%s: no transaction may be partially applied", name)
	for _, a := range v.acks {
		require.LessOrEqual(v.t, a.n, v.found[a.writer],
			"%s: an acknowledged transaction of writer %d is missing", name, a.writer)
	}
	v.acks = nil
	require.NoError(v.t, s.Close())
	leftovers, err := filepath.Glob(filepath.Join(v.dir, "*.damaged*"))
	require.NoError(v.t, err)
	require.Empty(v.t, leftovers, name)
}

// transactionsOf returns the number of transactions by writer w, and checks that all its keys agree on it.
func transactionsOf(t *testing.T, s *store.Store, w int, name string) int {
	t.Helper()
	ctx := t.Context()
	n, _, err := writerText(s, w).Get(ctx)
	require.NoError(t, err)
	inHash, err := writerHash(s, w).GetMany(ctx, "n", "m")
	require.NoError(t, err)
	require.Equal(t, []int{n, -n}, []int{inHash[0].V, inHash[1].V}, name)
	list, err := writerList(s, w).Range(ctx, 0, -1)
	require.NoError(t, err)
	want := []int{}
	for i := max(n-listOfAVictim, 0); i < n; i++ {
		want = append(want, i+1)
	}
	require.Equal(t, want, list, name)
	return n
}

func sumOfAccounts(t *testing.T, s *store.Store) (sum int64) {
	for i := range accounts {
		n, _, err := types.NewString[int64](s, account(i)).Get(t.Context())
		require.NoError(t, err)
		sum += n
	}
	return sum
}
