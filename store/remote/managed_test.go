package remote_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/limiter"
	"github.com/residedb/reside/types/lock"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

// The commands that services disable, as far as a client might use them.
const (
	administration = "config debug migrate psync sync replicaof save bgsave shutdown "
	serverless     = administration + "client|id client|info client|list client|tracking client|unblock client|kill " +
		"function fcall keys memory object move psubscribe swapdb wait "
	enterprise = administration + "select move swapdb readonly asking role cluster|shards client|tracking "
)

func TestManagedServices(t *testing.T) {
	t.Parallel()
	single := []string{oracle.StartRedis(t)}
	sharded := oracle.StartCluster(t, valkeyOrRedis(t), 2, 0).Addrs
	// A cluster of one node refuses keys in different slots, as a proxy does.
	oneNode := oracle.StartCluster(t, "", 1, 0, "--cluster-announce-ip", "127.0.0.1").Addrs
	for _, c := range []struct {
		name    string
		servers []string
		service *service
		rules   string // unlike the proxy, an ACL also restricts scripts
	}{
		{"ElastiCache", single, &service{disabled: administration, tokens: true}, ""},
		{"ElastiCacheServerless", oneNode, &service{disabled: serverless, tokens: true, needsKeys: true}, "-time -memory"},
		{"MemoryDB", sharded, &service{disabled: administration, tokens: true}, ""},
		{"AzureOSS", sharded, &service{disabled: enterprise, tokens: true}, ""},
		{"AzureEnterprise", oneNode, &service{disabled: enterprise + "cluster", tokens: true, hidesShards: true}, ""},
		{"Memorystore", single, &service{disabled: administration + "acl client cluster"}, ""},
		{"MemorystoreCluster", sharded, &service{disabled: administration + "acl client", tokens: true}, ""},
		{"RedisCloud", oneNode, &service{disabled: enterprise + "cluster wait", hidesShards: true, onlyRESP2: true}, ""},
		{"Strictest", sharded, &service{
			disabled: serverless + enterprise + "hello client info script time cluster|nodes", tokens: true, needsKeys: true,
		}, "-time -memory"},
	} {
		t.Run(c.name, func(t *testing.T) {
			raceOnlyIn(t, "ElastiCache", "MemoryDB", "RedisCloud")
			for _, addr := range c.servers {
				node := oracle.NodeAt(t, addr)
				node.Must("FLUSHALL")
				node.Must("ACL SETUSER app reset on nopass ~* &* +@all " + c.rules)
			}
			roots := x509.NewCertPool()
			c.service.backend = c.servers[0]
			c.service.tls = certify(roots, "cache.test")
			s := open(t, remote.Options{
				Dial: c.service.dial, TLS: &tls.Config{RootCAs: roots}, Timeout: testenv.HangTimeout,
				Credentials: freshToken, CredentialsInterval: 100 * time.Millisecond,
			}, "rediss://"+serviceAddr)
			useEverything(t, s)
			if c.service.backend != single[0] {
				useSeveralSlots(t, s)
			}
		})
	}
	t.Run("Certificates", func(t *testing.T) { testNodeCertificates(t, oneNode[0]) })
}

func freshToken(context.Context) (username, password string, err error) {
	return "app", tokenUntil(time.Now().Add(time.Hour)), nil
}

func hangGuard(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testenv.HangTimeout)
	t.Cleanup(cancel)
	return ctx
}

// useEverything uses each package that builds on a store.
func useEverything(t *testing.T, s *store.Store) {
	ctx := hangGuard(t)
	useLock(ctx, t, s)
	useLimiter(ctx, t, s)
	useQueueAndTable(ctx, t, s)
	useCache(ctx, t, s)

	topic := types.NewTopic[string](s, "news")
	messages := topic.Subscribe(ctx)
	must(topic.Publish(ctx, "hello"))
	require.Equal(t, "hello", must(firstOf(messages)))

	list := types.NewList[int](s, "list")
	must(list.PushBack(ctx, 7))
	require.Equal(t, 7, must(list.WaitPopFront(ctx)))
	require.WithinDuration(t, time.Now(), must(s.Now(ctx)), testenv.HangTimeout)
	for key, err := range s.Scan(ctx, store.ScanOptions{}) {
		require.NoError(t, err)
		require.NotContains(t, key, "reside-clock")
	}
}

func useLock(ctx context.Context, t *testing.T, s *store.Store) {
	l := lock.New(s, "report", lock.Options{Prefix: "shop:"})
	first, ok, err := l.Try(ctx)
	require.NoError(t, err)
	require.True(t, ok)
	var token int64
	done := make(chan error)
	go func() { done <- l.Do(ctx, func(_ context.Context, n int64) error { token = n; return nil }) }()
	until(t, func() bool { return must(firstOf(s.Scan(ctx, store.ScanOptions{Match: "*:queue:report"}))) != "" })
	require.NoError(t, first.Release(ctx))
	require.NoError(t, <-done)
	require.Greater(t, token, first.Token())
}

func useLimiter(ctx context.Context, t *testing.T, s *store.Store) {
	l := must(limiter.New(s, "rate:", limiter.Limit{Rate: 1, Per: time.Hour}))
	for _, key := range []string{"ada", "{ada}", "a{}b", "a{b"} {
		require.True(t, must(l.Allow(ctx, key)).Allowed)
		require.False(t, must(l.Allow(ctx, key)).Allowed)
	}

	waiting, cancel := context.WithCancel(t.Context()) // a deadline would make Wait give up at once
	done := make(chan error)
	go func() { done <- l.Wait(waiting, "ada") }()
	reserved := func() bool { return must(l.AllowN(ctx, "ada", 0)).ResetAfter > time.Hour }
	until(t, reserved)
	cancel()
	require.ErrorIs(t, <-done, context.Canceled)
	until(t, func() bool { return !reserved() })
}

func useQueueAndTable(ctx context.Context, t *testing.T, s *store.Store) {
	byName := table.NewIndex("name", func(name string) string { return name }).Unique()
	users := must(table.Open[int, string](ctx, s, "shop", byName))
	require.NoError(t, users.SetFor(ctx, 1, "ada", time.Hour))
	require.ErrorIs(t, users.Set(ctx, 2, "ada"), table.ErrDuplicate)
	q := queue.New[int](s, "shop", queue.Options{})
	must(q.Add(ctx, 1))
	must(q.AddAfter(ctx, 2, time.Hour))
	require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		must(types.NewCounter(tx, "{shop}:n").Incr(ctx))
		must(q.In(tx).Add(ctx, 4))
		return users.In(tx).SetFor(ctx, 2, "alan", time.Hour)
	}))
	require.Equal(t, 2, value(users.First(ctx, byName.Equal("alan"))).Key)
	require.InDelta(t, time.Hour, value(users.TTL(ctx, 2)), float64(testenv.HangTimeout))
	require.ElementsMatch(t, []int{1, 4}, runJobs(ctx, q, 2))
	require.Equal(t, queue.Stats{Delayed: 1}, must(q.Stats(ctx)))
}

// runJobs runs n jobs and returns their values.
func runJobs(ctx context.Context, q *queue.Queue[int], n int) (values []int) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	_ = q.Run(ctx, 1, func(_ context.Context, job queue.Job[int]) error {
		values = append(values, job.Value)
		if len(values) == n {
			cancel()
		}
		return nil
	})
	return values
}

func useCache(ctx context.Context, t *testing.T, s *store.Store) {
	o := types.CacheOptions[string, int]{InvalidationTopic: "changes"}
	here := must(types.NewCache(s, o))
	there := must(types.NewCache(s, o))
	require.NoError(t, there.Set(ctx, "k", 1, time.Hour))
	must(here.Delete(ctx, "k"))
	until(t, func() bool { return value(there.Peek(ctx, "k")) == 0 })
	require.NoError(t, errors.Join(here.Close(), there.Close()))
}

func useSeveralSlots(t *testing.T, s *store.Store) {
	ctx := t.Context()
	pairs := []types.Pair[string, int]{{Key: "a", Value: 1}, {Key: "b", Value: 2}}
	require.NoError(t, types.SetManyWith(ctx, s, nil, types.After(time.Hour), pairs...))
	require.ErrorAs(t, s.Rename(ctx, "a", "b"), new(*remote.SlotsError))
	for _, declared := range [][]string{nil, {"a", "b"}} {
		err := s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			return cmp.Or(types.NewString[int](tx, "a").Set(ctx, 0), types.NewString[int](tx, "b").Set(ctx, 0))
		}, declared...)
		require.ErrorAs(t, err, new(*remote.SlotsError))
	}
	require.Equal(t, 2, must(types.GetMany[int](ctx, s, "a", "b"))[1].V)
}

// testNodeCertificates uses a cluster whose only node, at addr, lists itself by IP address.
func testNodeCertificates(t *testing.T, addr string) {
	roots := x509.NewCertPool()
	byHost := certify(roots, "cache.test")
	byAddress := certify(roots, "127.0.0.1")
	needsName := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if hello.ServerName == "" {
			return nil, errors.New("no name")
		}
		return byHost, nil
	}}
	pinned := func(state tls.ConnectionState) error { return state.VerifiedChains[0][0].VerifyHostname("cache.test") }
	for name, c := range map[string]struct {
		node, client *tls.Config
		accepted     bool
	}{
		"host":             {byHost, &tls.Config{}, true},
		"address":          {byAddress, &tls.Config{}, true},
		"needs SNI":        {needsName, &tls.Config{}, true},
		"other host":       {certify(roots, "other.test"), &tls.Config{}, false},
		"untrusted":        {certify(x509.NewCertPool(), "cache.test"), &tls.Config{}, false},
		"ServerName":       {byAddress, &tls.Config{ServerName: "cache.test"}, false},
		"callback accepts": {byHost, &tls.Config{VerifyConnection: pinned}, true},
		"callback rejects": {byAddress, &tls.Config{VerifyConnection: pinned}, false},
	} {
		c.client.RootCAs = roots
		services := map[string]*service{serviceAddr: {backend: addr, tls: byHost}, addr: {tls: c.node}}
		dial := func(ctx context.Context, network, to string) (net.Conn, error) {
			return services[to].dial(ctx, network, to)
		}
		s := open(t, remote.Options{TLS: c.client, Dial: dial, RetryTimeout: -1}, serviceAddr)
		_, err := types.NewCounter(s, "n").Incr(t.Context())
		if c.accepted {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, "x509", name)
		}
		require.NoError(t, s.Close())
	}
}

func TestRestrictionIsNamedWithoutRetries(t *testing.T) {
	t.Parallel()
	server := oracle.NodeAt(t, oracle.StartRedis(t))
	server.Must("ACL SETUSER default -time -pexpiretime")
	ctx := hangGuard(t)
	for disabled, copyNeeds := range map[string]string{serverless: "CLIENT TRACKING", serverless + "hello": "RESP3"} {
		proxy := &service{backend: server.Addr, disabled: disabled}
		s := open(t, remote.Options{Dial: proxy.dial}, serviceAddr)
		waiting := open(t, remote.Options{Dial: proxy.dial, Wait: 1}, serviceAddr)
		errs := map[string]error{}
		_, errs["KEYS"] = s.Keys(ctx, "*")
		_, errs["PSUBSCRIBE"] = firstOf(types.NewTopics[int](s, "*").Subscribe(ctx))
		errs[copyNeeds] = remote.Copy(ctx, local(t), s, remote.CopyOptions{})
		errs["WAIT"] = types.NewString[int](waiting, "k").Set(ctx, 1)
		errs["Options.Wait"] = waiting.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			return types.NewString[int](tx, "k").Set(ctx, 1)
		})
		for name, err := range errs {
			require.ErrorContains(t, err, name)
			require.ErrorIs(t, err, errors.ErrUnsupported)
			require.NotErrorIs(t, err, remote.ErrUnknown)
		}
		_, _, err := lock.New(s, "report", lock.Options{}).Try(ctx)
		require.ErrorContains(t, err, "refuses TIME")
		require.Zero(t, s.Stats().Remote.Retries+waiting.Stats().Remote.Retries)
		require.Zero(t, must(s.Len(ctx)))
	}
}

func TestDisabledScriptsRevealNoArguments(t *testing.T) {
	t.Parallel()
	s := open(t, remote.Options{}, oracle.StartRedis(t, "--rename-command", "EVALSHA", ""))
	_, err := script.New[int]("return 1").Run(t.Context(), s, nil, "secret")
	require.ErrorIs(t, err, errors.ErrUnsupported)
	require.NotContains(t, err.Error(), "secret")
	require.ErrorContains(t, scripterr.ForLog(err), "EVALSHA")
}
