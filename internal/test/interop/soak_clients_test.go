package interop

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/gomodule/redigo/redis"
	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"
)

// A pipeliner sends commands in one pipeline and returns the strings of the last reply.
// It returns an error if any command fails.
type pipeliner func(ctx context.Context, commands ...[]string) ([]string, error)

// appendStrings appends the strings of a reply in order. It skips nulls.
func appendStrings(list []string, reply any) []string {
	switch v := reply.(type) {
	case nil:
	case string:
		list = append(list, v)
	case []byte:
		list = append(list, string(v))
	case []any:
		for _, element := range v {
			list = appendStrings(list, element)
		}
	default:
		list = append(list, fmt.Sprint(v))
	}
	return list
}

func toAnys(words []string) (args []any) {
	for _, w := range words {
		args = append(args, w)
	}
	return args
}

func goRedisPipeliner(t *testing.T, addr string) pipeliner {
	c := goredis.NewClient(&goredis.Options{Addr: addr, DialTimeout: testTimeout, ReadTimeout: testTimeout, WriteTimeout: testTimeout, MaxRetries: -1})
	t.Cleanup(func() { _ = c.Close() })
	return func(ctx context.Context, commands ...[]string) ([]string, error) {
		p, calls := c.Pipeline(), []*goredis.Cmd{}
		for _, words := range commands {
			calls = append(calls, p.Do(ctx, toAnys(words)...))
		}
		_, _ = p.Exec(ctx) // each call has its own error
		for _, call := range calls {
			if err := call.Err(); err != nil && !errors.Is(err, goredis.Nil) {
				return nil, err
			}
		}
		return appendStrings(nil, calls[len(calls)-1].Val()), nil
	}
}

func rueidisPipeliner(t *testing.T, addr string) pipeliner {
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}, ForceSingleClient: true, DisableRetry: true, ConnWriteTimeout: testTimeout})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return func(ctx context.Context, commands ...[]string) ([]string, error) {
		var calls []rueidis.Completed
		for _, words := range commands {
			calls = append(calls, c.B().Arbitrary(words[0]).Args(words[1:]...).Build())
		}
		var last any
		for _, result := range c.DoMulti(ctx, calls...) {
			var err error
			if last, err = result.ToAny(); err != nil && !rueidis.IsRedisNil(err) {
				return nil, err
			}
		}
		return appendStrings(nil, last), nil
	}
}

// redigoPipeliner returns a pipeliner that uses redigo. Its pool keeps only one idle connection, so it often opens
// new ones.
func redigoPipeliner(t *testing.T, addr string) pipeliner {
	pool := &redis.Pool{MaxIdle: 1, Dial: func() (redis.Conn, error) {
		return redis.Dial("tcp", addr, redis.DialReadTimeout(testTimeout), redis.DialWriteTimeout(testTimeout))
	}}
	t.Cleanup(func() { _ = pool.Close() })
	return func(_ context.Context, commands ...[]string) ([]string, error) {
		c := pool.Get()
		defer func() { _ = c.Close() }()
		for _, words := range commands {
			if err := c.Send(words[0], toAnys(words[1:])...); err != nil {
				return nil, err
			}
		}
		replies, err := redis.Values(c.Do(""))
		if err != nil {
			return nil, err
		}
		for _, reply := range replies {
			if err, failed := reply.(redis.Error); failed {
				return nil, err
			}
		}
		return appendStrings(nil, replies[len(replies)-1]), nil
	}
}
