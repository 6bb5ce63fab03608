package interop

import (
	"errors"
	"strconv"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

// These scripts implement a queue in the style of asynq, without using its code. A task is a hash whose ID moves
// through lists and sorted sets. The scripts build the task's key themselves, so it is not declared in KEYS.
var (
	addTask = taskScript(`local id, body, due = unpack(ARGV)
		if redis.call('EXISTS', task(id)) == 1 then return 'known' end
		if not redis.call('SET', unique(body), id, 'NX', 'EX', 3600) then return 'twice' end
		redis.call('HSET', task(id), 'body', body, 'state', due and 'later' or 'ready')
		if due then redis.call('ZADD', later, due, id) else redis.call('LPUSH', ready, id) end
		return 'added'`)
	takeTask = taskScript(`local id = redis.call('EXISTS', paused) == 0 and redis.call('RPOPLPUSH', ready, active)
		if not id then return nil end
		redis.call('ZADD', leases, ARGV[1], id)
		redis.call('HSET', task(id), 'state', 'active')
		return {id, redis.call('HGET', task(id), 'body')}`)
	endTask = taskScript(`local id, again = unpack(ARGV)
		if redis.call('LREM', active, 0, id) + redis.call('ZREM', leases, id) < 2 then return redis.error_reply('NOT ACTIVE') end
		if again then
			redis.call('ZADD', later, again, id)
			redis.call('HSET', task(id), 'state', 'later')
		else
			redis.call('DEL', unique(redis.call('HGET', task(id), 'body')), task(id))
		end
		if redis.call('INCR', ended) == 1 then redis.call('EXPIREAT', ended, redis.call('TIME')[1] + 3600) end
		return redis.status_reply('OK')`)
	forwardTasks = taskScript(`local due = redis.call('ZRANGEBYSCORE', later, '-inf', ARGV[1], 'LIMIT', 0, 100)
		for _, id in ipairs(due) do
			redis.call('ZREM', later, id)
			redis.call('HSET', task(id), 'state', 'ready')
			redis.call('LPUSH', ready, id)
		end
		return table.getn(due)`)
	inspectTasks = taskScript(`local bytes = 0
		for _, id in ipairs(redis.call('LRANGE', ready, 0, 19)) do bytes = bytes + redis.call('MEMORY', 'USAGE', task(id)) end
		return string.format('%d ready, %d later, %d overdue, weighed: %s', redis.call('LLEN', ready), redis.call('ZCARD', later),
			redis.call('ZCOUNT', leases, '-inf', ARGV[1]), tostring(bytes > 0))`)
)

func taskScript(body string) func(t *testing.T, c *redis.Client, args ...any) *redis.Cmd {
	s := redis.NewScript(`local ready, active, leases, later, paused, ended = unpack(KEYS)
		local function task(id) return '{q}task:' .. id end
		local function unique(body) return '{q}unique:' .. redis.sha1hex(body) end
		` + body)
	return func(t *testing.T, c *redis.Client, args ...any) *redis.Cmd {
		return s.Run(testContext(t), c, []string{"{q}ready", "{q}active", "{q}leases", "{q}later", "{q}paused", "{q}ended"}, args...)
	}
}

// taskLifecycle checks unique tasks, delays, pausing, leases and retries.
func taskLifecycle(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	requireReply[any](t, addTask(t, c, "a", everyByte()), "added")
	requireReply[any](t, addTask(t, c, "a", "other"), "known")
	requireReply[any](t, addTask(t, c, "b", everyByte()), "twice")
	requireReply[any](t, addTask(t, c, "b", "other", 100), "added")
	requireReply[any](t, inspectTasks(t, c, 0), "1 ready, 1 later, 0 overdue, weighed: true")

	requireReply(t, c.Set(ctx, "{q}paused", 1, 0), "OK")
	requireNil(t, takeTask(t, c, 30))
	requireReply(t, c.Del(ctx, "{q}paused"), 1)
	requireReply[any](t, takeTask(t, c, 30), []any{"a", everyByte()})
	requireNil(t, takeTask(t, c, 30))

	requireReply(t, c.ZAddXX(ctx, "{q}leases", redis.Z{Member: "a", Score: 60}), 0)
	requireReply[any](t, inspectTasks(t, c, 59), "0 ready, 1 later, 0 overdue, weighed: false")
	requireReply[any](t, inspectTasks(t, c, 60), "0 ready, 1 later, 1 overdue, weighed: false")
	requireReply[any](t, endTask(t, c, "a", 200), "OK")
	require.EqualError(t, endTask(t, c, "a").Err(), "NOT ACTIVE")

	requireReply[any](t, forwardTasks(t, c, 99), int64(0))
	requireReply[any](t, forwardTasks(t, c, 200), int64(2))
	for _, task := range [][]any{{"b", "other"}, {"a", everyByte()}} {
		requireReply[any](t, takeTask(t, c, 300), task)
		requireReply[any](t, endTask(t, c, task[0]), "OK")
	}
	requireElements(t, c.Keys(ctx, "*"), "{q}ended")
	require.Positive(t, c.TTL(ctx, "{q}ended").Val())
}

// taskConcurrent checks that each task is delivered to one worker. Every worker adds a task before it takes one, so
// the queue is never empty.
func taskConcurrent(t *testing.T, c *redis.Client) {
	const workers, each = 6, 30
	ctx := testContext(t)
	var all errgroup.Group
	for w := range workers {
		all.Go(func() error {
			for id := w * each; id < (w+1)*each; id++ {
				added := addTask(t, c, id, id)
				task, err := takeTask(t, c, 30).StringSlice()
				if err = errors.Join(added.Err(), err); err != nil {
					return err
				}
				assert.Equal(t, task[0], task[1])
				assert.NoError(t, c.HSet(ctx, "{q}task:"+task[0], "result", "fine").Err())
				assert.NoError(t, endTask(t, c, task[0]).Err())
			}
			return nil
		})
	}
	require.NoError(t, all.Wait())
	requireElements(t, c.Keys(ctx, "*"), "{q}ended")
	requireReply(t, c.Get(ctx, "{q}ended"), strconv.Itoa(workers*each))
}

// taskCancelled checks that a worker receives the ID of a canceled task over pub/sub.
func taskCancelled(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	worker := c.Subscribe(ctx, "cancel")
	defer func() { _ = worker.Close() }()
	_, err := worker.Receive(ctx)
	require.NoError(t, err)
	require.Positive(t, c.Publish(ctx, "cancel", "a").Val())
	m, err := worker.ReceiveMessage(ctx)
	require.NoError(t, err)
	require.Equal(t, "a", m.Payload)
}
