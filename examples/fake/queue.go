package main

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"
)

// Queue is a job queue with at-least-once delivery. A worker holds a job for the duration of a lease. If the job is
// not done by then, it is delivered again. A job may therefore start twice, but is never lost.
//
// A job's ID is in the ready list or in the taken list; BLMOVE moves it atomically. A sorted set holds the times,
// by the server's clock, at which jobs become ready: the end of the delay for a delayed job, and the end of the
// lease for a taken job. Transactions WATCH that set.
type Queue struct {
	client              redis.UniversalClient
	lease, pollInterval time.Duration
	jobs                string // hash: bodies by id
	ready, taken, later string
}

// Job is a unit of work.
type Job struct{ ID, Body string }

// NewQueue returns the queue with the given name. Its keys share a hash tag, so that they are in one cluster slot.
// Workers poll for due jobs every second.
func NewQueue(c redis.UniversalClient, name string, lease time.Duration) *Queue {
	prefix := "queue:{" + name + "}:"
	return &Queue{c, lease, time.Second, prefix + "jobs", prefix + "ready", prefix + "taken", prefix + "later"}
}

// Push adds a job that becomes ready after delay, and returns its ID.
func (q *Queue) Push(ctx context.Context, body string, delay time.Duration) (id string, err error) {
	now, err := q.client.Time(ctx).Result()
	if err != nil {
		return "", err
	}
	id = rand.Text()
	_, err = q.client.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.HSet(ctx, q.jobs, id, body)
		if delay > 0 {
			p.ZAdd(ctx, q.later, at(now.Add(delay), id))
		} else {
			p.RPush(ctx, q.ready, id)
		}
		return nil
	})
	return id, err
}

// Take waits up to wait, in whole seconds, for a job. ok is false if none arrives. The caller must call Done after
// completing the job; otherwise the job is delivered again when its lease expires.
func (q *Queue) Take(ctx context.Context, wait time.Duration) (job Job, ok bool, err error) {
	if err := q.makeReady(ctx); err != nil {
		return job, false, err
	}
	id, err := q.client.BLMove(ctx, q.ready, q.taken, "LEFT", "RIGHT", wait).Result()
	if errors.Is(err, redis.Nil) {
		return job, false, nil
	}
	if err != nil {
		return job, false, err
	}
	return q.begin(ctx, id)
}

// begin starts the lease on the job with the given ID, which this worker has just taken from the ready list, and
// returns the job. ok is false on error, and if the job was delivered twice and has already been completed.
func (q *Queue) begin(ctx context.Context, id string) (job Job, ok bool, err error) {
	now, err := q.client.Time(ctx).Result()
	if err != nil {
		return job, false, err
	}
	var body *redis.StringCmd
	_, err = q.client.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.ZAdd(ctx, q.later, at(now.Add(q.lease), id))
		body = p.HGet(ctx, q.jobs, id)
		return nil
	})
	if errors.Is(err, redis.Nil) { // the job was delivered twice and is already done
		return job, false, q.Done(ctx, id)
	}
	return Job{id, body.Val()}, err == nil, err
}

// Done removes a completed job from the queue.
func (q *Queue) Done(ctx context.Context, id string) error {
	_, err := q.client.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.HDel(ctx, q.jobs, id)
		p.LRem(ctx, q.taken, 0, id)
		p.ZRem(ctx, q.later, id)
		return nil
	})
	return err
}

// makeReady moves the jobs that are due to the ready list. It also starts a lease for any job that a worker has
// taken but not leased, which happens if the worker crashes or disconnects between the two steps.
func (q *Queue) makeReady(ctx context.Context) error {
	return atomically(ctx, q.client, func(tx *redis.Tx) error {
		now, err := tx.Time(ctx).Result()
		if err != nil {
			return err
		}
		due, err := tx.ZRangeArgs(ctx, redis.ZRangeArgs{
			Key:     q.later,
			Start:   "-inf",
			Stop:    now.UnixMilli(),
			ByScore: true,
		}).Result()
		if err != nil {
			return err
		}
		taken, err := tx.LRange(ctx, q.taken, 0, -1).Result()
		if err != nil || len(due)+len(taken) == 0 {
			return err
		}
		_, err = tx.TxPipelined(ctx, func(p redis.Pipeliner) error {
			for _, id := range taken {
				p.ZAddNX(ctx, q.later, at(now.Add(q.lease), id))
			}
			for _, id := range due {
				p.ZRem(ctx, q.later, id)
				p.LRem(ctx, q.taken, 0, id)
				p.RPush(ctx, q.ready, id)
			}
			return nil
		})
		return err
	}, q.later)
}

// at returns the sorted set member that schedules job id for time t.
func at(t time.Time, id string) redis.Z {
	return redis.Z{Score: float64(t.UnixMilli()), Member: id}
}
