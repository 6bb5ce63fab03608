package queue

import (
	"context"
	"strconv"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This file makes the same changes as addScript, without a script.

// addDirectly adds a job without metadata to an in-process store. It is several times faster than the script.
func (q *queue) addDirectly(ctx context.Context, db store.DB, j *newJob) error {
	now := bridge.Target(db).Engine.WallMillis()
	record := j.record(now)
	if j.delay == 0 {
		if n, err := types.NewList[[]byte](db, q.keys[readyKey]).PushBack(ctx, record); err != nil || n > 1 {
			return err
		}
	} else {
		scheduled := types.NewZSet[[]byte](db, q.keys[scheduledKey])
		if _, err := scheduled.Add(ctx, record, float64(now+j.delay)); err != nil {
			return err
		}
		if rank, _, _ := scheduled.Rank(ctx, record); rank > 0 {
			return nil
		}
	}
	// The job has been added. If the message cannot be sent, the next poll finds it.
	_, _ = types.NewTopic[string](db, q.keys[readyKey]).Publish(context.WithoutCancel(ctx), "")
	return nil
}

// addInRemoteTx queues the writes of a job in a remote transaction, where a script or a handle would watch the
// queue's keys. If the unique ID is taken, it returns the entry of the unique key instead.
func (q *queue) addInRemoteTx(ctx context.Context, at *command.Target, job newJob) (existing string, err error) {
	if err := at.Tx.Check(runner.Writes); err != nil {
		return "", err
	}
	appends := command.Appends{DB: at.DB, Channel: q.keys[readyKey], Types: map[string]string{q.keys[readyKey]: "list"}}
	if job.delay > 0 {
		appends.Types = map[string]string{q.keys[scheduledKey]: "zset"}
	}
	if job.metadata != "" {
		appends.Types[q.keys[metaKey]] = "hash"
	}
	if job.uniqueID != "" {
		appends.Types[q.keys[uniqueKey]] = "hash"
		appends.UniqueKey = q.keys[uniqueKey]
		appends.UniqueField = job.uniqueID
	}
	appends.Commands = func(now int64) [][][]byte {
		due := strconv.FormatInt(now+job.delay, 10)
		commands := [][][]byte{append(arguments("RPUSH", q.keys[readyKey]), job.record(now))}
		if job.delay > 0 {
			commands[0] = append(arguments("ZADD", q.keys[scheduledKey], due), commands[0][2])
		}
		if job.metadata != "" {
			commands = append(commands, arguments("HSET", q.keys[metaKey], job.id, job.metadata))
		}
		if job.uniqueID != "" {
			commands = append(commands, arguments("HSET", q.keys[uniqueKey], job.uniqueID, job.id+" "+due))
		}
		return commands
	}
	entry, err := at.Remote.(command.Appender).Append(ctx, appends)
	return string(entry), err
}

func arguments(words ...string) [][]byte {
	args := make([][]byte, len(words), len(words)+1)
	for i, word := range words {
		args[i] = []byte(word)
	}
	return args
}
