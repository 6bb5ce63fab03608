package remote_test

import (
	"bufio"
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/storetest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/limiter"
	"github.com/residedb/reside/types/lock"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

const needsRedis7 = "but Reside needs 7.0 or later"

// An oldServerCase is a use of a store on an empty Redis 6.
type oldServerCase struct {
	name  string
	since string // the first version on which it works; on an earlier one it must fail without a write
	run   func(t *testing.T, s *store.Store) error
}

func errOf[T any](_ T, err error) error { return err }

// retryJobs adds jobs with the given options. It checks that each fails once and then succeeds, without a store error.
func retryJobs(t *testing.T, s *store.Store, options ...queue.JobOptions) error {
	ctx, cancel := context.WithTimeout(t.Context(), testenv.HangTimeout)
	defer cancel()
	q := queue.New[int](s, "q", queue.Options{
		Backoff: func(int) time.Duration { return time.Millisecond },
		OnError: func(err error) {
			t.Error(err)
			cancel()
		},
	})
	for i, o := range options {
		if _, err := q.AddWith(ctx, i, o); err != nil {
			return err
		}
	}
	left := len(options)
	err := q.Run(ctx, 1, func(_ context.Context, j queue.Job[int]) error {
		if j.Attempt == 1 {
			return errors.New("first attempt")
		}
		left--
		if left == 0 {
			cancel()
		}
		return nil
	})
	require.Zero(t, left)
	require.Zero(t, must(q.Stats(t.Context())))
	return err
}

// afterWrite runs f in a transaction that has already written another key.
func afterWrite(t *testing.T, s *store.Store, f func(context.Context, *store.Tx) error) error {
	return s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		if err := types.NewString[string](tx, "first").Set(ctx, "v"); err != nil {
			return err
		}
		return f(ctx, tx)
	})
}

var limitedJob = queue.JobOptions{Limit: queue.Limit{Rate: 1000}}

var oldServerCases = []oldServerCase{
	{"SET with a TTL", "6.0", func(t *testing.T, s *store.Store) error {
		return types.NewString[string](s, "k").SetFor(t.Context(), "v", time.Hour)
	}},
	{"Update of a string and a field", "6.0", func(t *testing.T, s *store.Store) error {
		ctx, k, h := t.Context(), types.NewString[string](s, "k"), types.NewHash[string, string](s, "h")
		return errors.Join(k.Set(ctx, ""), k.Update(ctx, appendX), errOf(h.Set(ctx, "f", "")), h.Update(ctx, "f", appendX))
	}},
	{"capped push", "6.0", func(t *testing.T, s *store.Store) error {
		return errOf(types.NewList[string](s, "l").PushBackCapped(t.Context(), 1, "a", "b"))
	}},
	{"GETDEL", "6.2", func(t *testing.T, s *store.Store) error {
		_, _, err := types.NewString[string](s, "k").GetDelete(t.Context())
		return err
	}},
	{"PEXPIRETIME", "7.0", func(t *testing.T, s *store.Store) error {
		_, _, err := s.ExpireTime(t.Context(), "k")
		require.ErrorIs(t, err, errors.ErrUnsupported)
		return err
	}},
	{"script", "6.0", func(t *testing.T, s *store.Store) error {
		return errOf(script.New[int]("return redis.call('INCR', KEYS[1])").Run(t.Context(), s, []string{"k"}))
	}},
	{"script with a shebang", "7.0", func(t *testing.T, s *store.Store) error {
		_, err := script.New[int]("#!lua\nreturn 1").Run(t.Context(), s, nil)
		require.ErrorAs(t, err, new(*script.Error))
		return err
	}},
	{"script with a new command", "7.0", func(t *testing.T, s *store.Store) error {
		return errOf(script.New[int]("return redis.call('EXPIRETIME', KEYS[1])").Run(t.Context(), s, []string{"k"}))
	}},
	{"script with a new argument", "7.0", func(t *testing.T, s *store.Store) error {
		return errOf(script.New[int]("return redis.call('EXPIRE', KEYS[1], 1, 'NX')").Run(t.Context(), s, []string{"k"}))
	}},
	{"transaction that only overwrites", "6.0", func(t *testing.T, s *store.Store) error {
		return afterWrite(t, s, func(ctx context.Context, tx *store.Tx) error {
			return types.NewString[string](tx, "k").Set(ctx, "v")
		})
	}},
	{"transaction that reads", "7.0", func(t *testing.T, s *store.Store) error {
		return afterWrite(t, s, func(ctx context.Context, tx *store.Tx) error {
			return errOf(types.NewCounter(tx, "k").Add(ctx, 1))
		})
	}},
	{"transaction with a job", "6.0", func(t *testing.T, s *store.Store) error {
		return afterWrite(t, s, func(ctx context.Context, tx *store.Tx) error {
			return errOf(queue.New[int](s, "q", queue.Options{}).In(tx).Add(ctx, 1))
		})
	}},
	{"transaction with a limited job", "6.2", func(t *testing.T, s *store.Store) error {
		return afterWrite(t, s, func(ctx context.Context, tx *store.Tx) error {
			return errOf(queue.New[int](s, "q", queue.Options{}).In(tx).AddWith(ctx, 1, limitedJob))
		})
	}},
	{"transaction with a unique job", "7.0", func(t *testing.T, s *store.Store) error {
		return afterWrite(t, s, func(ctx context.Context, tx *store.Tx) error {
			return errOf(queue.New[int](s, "q", queue.Options{}).In(tx).AddWith(ctx, 1, queue.JobOptions{UniqueID: "u"}))
		})
	}},
	{"table", "7.0", func(t *testing.T, s *store.Store) error {
		return errOf(table.Open[int, string](t.Context(), s, "t"))
	}},
	{"plain and delayed jobs", "6.0", func(t *testing.T, s *store.Store) error {
		return retryJobs(t, s, queue.JobOptions{}, queue.JobOptions{Delay: time.Millisecond})
	}},
	{"unique jobs", "6.0", func(t *testing.T, s *store.Store) error {
		return retryJobs(t, s, queue.JobOptions{UniqueID: "a"}, queue.JobOptions{UniqueID: "b"})
	}},
	{"limited jobs", "6.0", func(t *testing.T, s *store.Store) error {
		return retryJobs(t, s, queue.JobOptions{}, limitedJob, limitedJob)
	}},
	{"delayed and limited job", "6.0", func(t *testing.T, s *store.Store) error {
		return retryJobs(t, s, queue.JobOptions{Delay: time.Millisecond, Limit: limitedJob.Limit})
	}},
	{"canceled limited job", "6.0", func(t *testing.T, s *store.Store) error {
		q := queue.New[int](s, "q", queue.Options{})
		ids, err := q.AddMany(t.Context(), []int{1, 2}, func(int) queue.JobOptions { return limitedJob })
		if err != nil {
			return err
		}
		return errOf(q.Cancel(t.Context(), ids[0]))
	}},
	{"delivery limit of a consumer group", "6.0", func(t *testing.T, s *store.Store) error {
		ctx := t.Context()
		stream := types.NewStream[int](s, "s")
		must(stream.Group("g").Create(ctx, types.EntryID{}))
		must(stream.Add(ctx, 1))
		must(stream.Add(ctx, 2))
		g := stream.Group("g").Retry(time.Hour, 2)
		for _, want := range []int{1, 1, 2, 2} {
			require.Equal(t, want, must(firstOf(g.Messages(ctx, "ada"))).V)
		}
		return nil
	}},
	{"Lock.Try", "7.0", func(t *testing.T, s *store.Store) error {
		_, _, err := lock.New(s, "k", lock.Options{}).Try(t.Context())
		return err
	}},
	{"Lock.Wait", "7.0", func(t *testing.T, s *store.Store) error {
		return errOf(lock.New(s, "k", lock.Options{}).Wait(t.Context()))
	}},
	{"limiter", "6.0", func(t *testing.T, s *store.Store) error {
		l := must(limiter.New(s, "rate:", limiter.Limit{Rate: 1, Per: time.Hour}))
		require.True(t, must(l.Allow(t.Context(), "k")).Allowed)
		require.False(t, must(l.Allow(t.Context(), "k")).Allowed)
		return nil
	}},
	{"cache with an invalidation topic", "6.0", func(t *testing.T, s *store.Store) error {
		o := types.CacheOptions[string, int]{InvalidationTopic: "topic"}
		reader := must(types.NewCache(s, o))
		defer func() { require.NoError(t, reader.Close()) }()
		writer := must(types.NewCache(s, o))
		defer func() { require.NoError(t, writer.Close()) }()
		require.NoError(t, reader.Set(t.Context(), "k", 1, 0))
		must(writer.Delete(t.Context(), "k"))
		until(t, func() bool { return reader.Stats().Entries == 0 })
		return nil
	}},
	{"Copy to the server", "6.0", func(t *testing.T, s *store.Store) error {
		src := local(t)
		must(types.NewZSet[string](src, "zset").Add(t.Context(), "m", 1))
		must(types.NewList[string](src, "list").PushBack(t.Context(), "m"))
		require.NoError(t, types.NewString[string](src, "string").SetFor(t.Context(), "v", time.Hour))
		if err := remote.Copy(t.Context(), s, src, remote.CopyOptions{}); err != nil {
			return err
		}
		require.Equal(t, storetest.Contents(t, src), storetest.Contents(t, s))
		return nil
	}},
}

// countChanges returns the server's number of writes, as text.
func countChanges(server *oracle.Node) string {
	_, rest, _ := strings.Cut(server.Must("INFO persistence"), "rdb_changes_since_last_save:")
	return strings.Fields(rest)[0]
}

// checkOldServer runs oldServerCases on the server at addr, whose version begins with the given one.
func checkOldServer(t *testing.T, version, addr string) {
	for _, c := range oldServerCases {
		t.Run(c.name, func(t *testing.T) {
			server := oracle.NodeAt(t, addr)
			server.Must("FLUSHALL")
			changes := countChanges(server)
			s := open(t, remote.Options{}, addr)
			err := c.run(t, s)
			if c.since <= version {
				require.NoError(t, err)
				return
			}
			require.Equal(t, changes, countChanges(server), "no write must precede %v", err)
			require.ErrorContains(t, err, "the server is Redis "+version)
			require.ErrorContains(t, err, needsRedis7)
			require.ErrorContains(t, scripterr.ForLog(err), needsRedis7)
			require.NotErrorIs(t, err, remote.ErrUnknown)
			require.Zero(t, s.Stats().Remote.Retries)
		})
	}
}

// eachRedis6 calls f with the address of each real Redis 6.
func eachRedis6(t *testing.T, f func(t *testing.T, version, addr string)) {
	for _, version := range []string{"6.0", "6.2"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			f(t, version, oracle.StartOther(t, "redis-"+version))
		})
	}
}

func TestRedis6WorksOrIsNamed(t *testing.T) { eachRedis6(t, checkOldServer) }

func TestFakeRedis6WorksOrIsNamed(t *testing.T) {
	checkOldServer(t, "6.0", redistest.New(t, redistest.Options{Version: "6.0"}).Addr())
}

// TestRandomCallsOnRedis6 checks that a call has the effect that it has on a local store, or names the version and has
// none.
func TestRandomCallsOnRedis6(t *testing.T) {
	testenv.Sequential(t)
	eachRedis6(t, func(t *testing.T, version, addr string) {
		calls := testenv.Long(60000, 6000)
		if version == "6.2" {
			calls = testenv.Short(calls, 1500) // 6.0 lacks every command that 6.2 lacks
		}
		here := local(t)
		far := open(t, remote.Options{}, addr)
		storetest.CompareOnOldServer(t, here, far, calls, needsRedis7)
	})
}

func TestNearCacheOnRedis6(t *testing.T) {
	eachRedis6(t, func(t *testing.T, _, addr string) {
		server := oracle.NodeAt(t, addr)
		s := open(t, remote.Options{Near: remote.Near{Patterns: []string{"*"}}}, addr)
		k := types.NewString[string](s, "k")
		server.Must("SET k old")
		require.Equal(t, "old", value(k.Get(t.Context())))
		require.Equal(t, "old", value(k.Get(t.Context())))
		require.Positive(t, s.Stats().Hits)
		server.Must("SET k new")
		until(t, func() bool { return value(k.Get(t.Context())) == "new" })
	})
}

func TestCopyNamesRedis6(t *testing.T) {
	eachRedis6(t, func(t *testing.T, _, addr string) {
		ctx := t.Context()
		s := open(t, remote.Options{}, addr)
		src := local(t)
		stream := types.NewStream[int](src, "stream")
		must(stream.Add(ctx, 1))
		must(stream.Group("g").Create(ctx, types.EntryID{}))
		require.ErrorContains(t, remote.Copy(ctx, s, src, remote.CopyOptions{}), needsRedis7)
		require.Equal(t, []string{marker}, must(s.Keys(ctx, "*")))
		must(s.Delete(ctx, marker))

		require.NoError(t, types.NewString[string](s, "k").Set(ctx, "v"))
		require.ErrorContains(t, remote.Copy(ctx, local(t), s, remote.CopyOptions{}), needsRedis7)
	})
}

func TestOrdinaryErrorsOfRedis6(t *testing.T) {
	eachRedis6(t, func(t *testing.T, _, addr string) {
		oracle.NodeAt(t, addr).Must("SET k text")
		s := open(t, remote.Options{}, addr)
		require.ErrorIs(t, errOf(types.NewZSet[string](s, "k").Add(t.Context(), "GT", 1)), store.ErrWrongType)
		require.ErrorIs(t, errOf(types.NewCounter(s, "k").Add(t.Context(), 1)), store.ErrNotInteger)
		for source, named := range map[string]bool{
			"return redis.call('LLEN', KEYS[1])":           false,
			"return redis.call('INCR', KEYS[1])":           false,
			"return redis.error_reply('ERR syntax error')": false,
			"error('syntax error')":                        false,
			"return missing()":                             false,
			"return redis.acl_check_cmd('GET', KEYS[1])":   true,
		} {
			_, err := script.New[int](source).Run(t.Context(), s, []string{"k"})
			require.Error(t, err)
			require.Equal(t, named, strings.Contains(err.Error(), needsRedis7), "%s: %v", source, err)
		}
	})
}

// Redis 5 has no HELLO.
func TestOldServerWithoutHELLOIsNamed(t *testing.T) {
	s := open(t, remote.Options{}, oracle.StartOther(t, "redis-6.0", "--rename-command", "HELLO", ""))
	_, _, err := s.ExpireTime(t.Context(), "k")
	require.ErrorContains(t, err, "the server is Redis 6.0.")
}

func TestUsernameOnRedis5(t *testing.T) {
	dial := func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			r := bufio.NewReader(server)
			for {
				request, err := oracle.ReadValue(r)
				if err != nil {
					return
				}
				text := "unknown command `" + request.Elems[0].Text + "`, with args beginning with: "
				if request.Elems[0].Text == "AUTH" {
					text = "wrong number of arguments for 'auth' command"
				}
				_, _ = server.Write([]byte("-ERR " + text + "\r\n"))
			}
		}()
		return client, nil
	}
	o := remote.Options{Addresses: []string{"redis5"}, Dial: dial, Username: "app", Password: "secret"}
	require.ErrorContains(t, errOf(remote.Open(t.Context(), o)), "7.0 or later")
}

func TestServerThatOnlyReportsAnOldVersion(t *testing.T) {
	server := redistest.New(t, redistest.Options{Server: resp.Options{RedisVersion: "6.0.0"}})
	s := open(t, remote.Options{}, server.Addr())
	require.NoError(t, afterWrite(t, s, func(ctx context.Context, tx *store.Tx) error {
		return errOf(queue.New[int](s, "q", queue.Options{}).In(tx).AddWith(ctx, 1, limitedJob))
	}))
}
