package interop

import (
	"context"
	"testing"
	"time"

	redigo "github.com/gomodule/redigo/redis"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
)

func goRedisPubSub(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	sub := c.Subscribe(ctx, "news")
	defer func() { require.NoError(t, sub.Close()) }()
	next := func(want any) {
		t.Helper()
		got, err := sub.Receive(ctx)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	next(&redis.Subscription{Kind: "subscribe", Channel: "news", Count: 1})
	require.NoError(t, sub.PSubscribe(ctx, "n*"))
	next(&redis.Subscription{Kind: "psubscribe", Channel: "n*", Count: 2})
	requireReply(t, c.Publish(ctx, "news", "it rains"), int64(2))
	next(&redis.Message{Channel: "news", Payload: "it rains"})
	next(&redis.Message{Channel: "news", Pattern: "n*", Payload: "it rains"})
	requireReply(t, c.PubSubNumSub(ctx, "news", "none"), map[string]int64{"news": 1, "none": 0})
	require.NoError(t, sub.Ping(ctx, "there?"))
	next(&redis.Pong{Payload: "there?"})
	require.NoError(t, sub.Unsubscribe(ctx, "news"))
	next(&redis.Subscription{Kind: "unsubscribe", Channel: "news", Count: 1})

	shard := c.SSubscribe(ctx, "shard")
	defer func() { require.NoError(t, shard.Close()) }()
	_, err := shard.Receive(ctx)
	require.NoError(t, err)
	messages := shard.Channel()
	requireReply(t, c.SPublish(ctx, "shard", "hello"), int64(1))
	require.Equal(t, "hello", (<-messages).Payload)
}

func rueidisPubSub(t *testing.T, c rueidis.Client) {
	ctx, stop := context.WithCancel(testContext(t))
	defer stop()
	heard, ended := make(chan rueidis.PubSubMessage, 9), make(chan error, 2)
	go func() {
		ended <- c.Receive(ctx, c.B().Subscribe().Channel("news").Build(), func(m rueidis.PubSubMessage) { heard <- m })
	}()
	go func() {
		ended <- c.Receive(ctx, c.B().Psubscribe().Pattern("p*").Build(), func(m rueidis.PubSubMessage) { heard <- m })
	}()
	publish := func(channel, text string) {
		t.Helper()
		require.Eventually(t, func() bool {
			n, err := c.Do(ctx, c.B().Publish().Channel(channel).Message(text).Build()).AsInt64()
			return err == nil && n == 1
		}, testTimeout, time.Millisecond)
	}
	publish("news", "it rains")
	require.Equal(t, rueidis.PubSubMessage{Channel: "news", Message: "it rains"}, <-heard)
	publish("places", "here")
	require.Equal(t, rueidis.PubSubMessage{Pattern: "p*", Channel: "places", Message: "here"}, <-heard)
	require.NoError(t, c.Do(ctx, c.B().Unsubscribe().Channel("news").Build()).Error())
	require.NoError(t, <-ended, "Receive must return nil after Unsubscribe")
	stop()
	require.ErrorIs(t, <-ended, context.Canceled)
}

func redigoPubSub(t *testing.T, p *redigo.Pool) {
	sub, c := redigo.PubSubConn{Conn: redigoConn(t, p)}, redigoConn(t, p)
	require.NoError(t, sub.Subscribe("news"))
	require.Equal(t, redigo.Subscription{Kind: "subscribe", Channel: "news", Count: 1}, sub.Receive())
	require.NoError(t, sub.PSubscribe("n*"))
	require.Equal(t, redigo.Subscription{Kind: "psubscribe", Channel: "n*", Count: 2}, sub.Receive())
	expect(t, 2)(redigo.Int(c.Do("PUBLISH", "news", "it rains")))
	require.Equal(t, redigo.Message{Channel: "news", Data: []byte("it rains")}, sub.Receive())
	require.Equal(t, redigo.Message{Channel: "news", Pattern: "n*", Data: []byte("it rains")}, sub.Receive())
	require.NoError(t, sub.Ping("there?"))
	require.Equal(t, redigo.Pong{Data: "there?"}, sub.Receive())
	require.NoError(t, sub.Unsubscribe())
	require.Equal(t, redigo.Subscription{Kind: "unsubscribe", Channel: "news", Count: 1}, sub.Receive())
	require.NoError(t, sub.Conn.Close()) // also ends the other subscription before the connection is reused
	expect(t, 0)(redigo.Int(c.Do("PUBLISH", "news", "late")))
	expect(t, "PONG")(redigo.String(redigoConn(t, p).Do("PING")))
}

// TestTopicsShareChannelsWithClients checks that a types.Topic and the pub/sub channel of the same name are
// interchangeable.
func TestTopicsShareChannelsWithClients(t *testing.T) {
	ctx, fake := testContext(t), redistest.New(t, redistest.Options{})
	c := newGoRedis(t, &redis.Options{Addr: fake.Addr()})
	answers := c.Subscribe(ctx, "answers")
	defer func() { require.NoError(t, answers.Close()) }()
	_, err := answers.Receive(ctx)
	require.NoError(t, err)
	questions := types.NewTopic[int](fake.Store(), "questions").Subscribe(ctx)
	requireReply(t, c.Publish(ctx, "questions", 21), 1)
	for n, err := range questions {
		require.NoError(t, err)
		_, err = types.NewTopic[int](fake.Store(), "answers").Publish(ctx, 2*n)
		require.NoError(t, err)
		break
	}
	m, err := answers.ReceiveMessage(ctx)
	require.NoError(t, err)
	require.Equal(t, "42", m.Payload)
}
