package redsync

import (
	"testing"
	"testing/synctest"

	"github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/go-redsync/redsync/v4/redis/redigo"
	redigolib "github.com/gomodule/redigo/redis"
	goredislib "github.com/redis/go-redis/v9"

	"github.com/residedb/reside/store/redistest"
)

// testCase is a set of clients for several servers, as redsync's mutex tests expect. This file replaces the one
// that starts 48 redis-server processes on fixed ports.
type testCase struct {
	poolCount int
	pools     []redis.Pool
	connect   func(*testing.T, *redistest.Server) redis.Pool
}

func makeCases(servers int) map[string]*testCase {
	return map[string]*testCase{
		"go-redis": {poolCount: servers, connect: byGoRedis},
		"redigo":   {poolCount: servers, connect: byRedigo},
	}
}

// run is like t.Run, but first connects c to new fakes, and runs f in virtual time.
func (c *testCase) run(t *testing.T, name string, f func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			for range c.poolCount {
				c.pools = append(c.pools, c.connect(t, redistest.New(t, redistest.Options{})))
			}
			f(t)
		})
	})
}

func byGoRedis(t *testing.T, fake *redistest.Server) redis.Pool {
	c := goredislib.NewClient(&goredislib.Options{Addr: ":0", Dialer: fake.Dial})
	t.Cleanup(func() { _ = c.Close() })
	return goredis.NewPool(c)
}

func byRedigo(t *testing.T, fake *redistest.Server) redis.Pool {
	p := &redigolib.Pool{MaxIdle: 3, Dial: func() (redigolib.Conn, error) {
		return redigolib.Dial("tcp", ":0", redigolib.DialContextFunc(fake.Dial))
	}}
	t.Cleanup(func() { _ = p.Close() })
	return redigo.NewPool(p)
}
