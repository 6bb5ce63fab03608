package queue

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This file makes the same changes as add_job.lua, without a script.

// addDirectly adds a job without metadata to an in-process store. It is several times faster than the script.
func (q *queue) addDirectly(ctx context.Context, db store.DB, j *newJob) error {
	now := bridge.Target(db).Engine.WallMillis()
	record := j.record(now)
	if j.delay == 0 {
		return q.pushReady(ctx, db, record)
	}

	scheduled := types.NewZSet[[]byte](db, q.keys[scheduledKey])
	_, err := scheduled.Add(ctx, record, float64(now+j.delay))
	if failed(err) {
		return err
	}
	if rank, _, rankErr := scheduled.Rank(ctx, record); rank == 0 || rankErr != nil {
		q.wakeWorkers(ctx, db)
	}
	return err
}

// pushReady adds the records of jobs that have no metadata and no delay to an in-process store.
func (q *queue) pushReady(ctx context.Context, db store.DB, records ...[]byte) error {
	length, err := types.NewList[[]byte](db, q.keys[readyKey]).PushBack(ctx, records...)
	if failed(err) {
		return err
	}
	if length == int64(len(records)) {
		q.wakeWorkers(ctx, db)
	}
	return err
}

// wakeWorkers announces that a new job is the first one. If the message cannot be sent, the next poll finds the job.
func (q *queue) wakeWorkers(ctx context.Context, db store.DB) {
	_, _ = types.NewTopic[string](db, q.keys[readyKey]).Publish(context.WithoutCancel(ctx), "")
}

// addInRemoteTx queues the writes of a job in a remote transaction, where a script or a handle would watch the
// queue's keys. If the unique ID is in use, it returns the existing job's ID instead.
func (q *queue) addInRemoteTx(ctx context.Context, at *command.Target, job newJob) (existing string, err error) {
	if err := at.Tx.Check(runner.Writes); err != nil {
		return "", err
	}
	at.Tx.NoteSync(ctx, runner.Writes)
	appends := command.Appends{DB: at.DB, Channel: q.keys[readyKey], Types: map[string]string{}}
	runningEntry := ""
	if job.rerun {
		// If a waiting job starts before the commit, it does not see the transaction's writes. The guard then makes
		// the transaction run again.
		guarder, ok := at.Remote.(command.FieldGuarder)
		if !ok {
			return "", fmt.Errorf("%w: Rerun in a transaction needs a newer module store/remote", store.ErrRemote)
		}
		entry, err := guarder.GuardField(ctx, at.DB, q.keys[uniqueKey], job.uniqueID)
		existing, running := parseUniqueEntry(string(entry))
		if err != nil || (existing != "" && !running) {
			return existing, err
		}
		runningEntry = string(entry)
	} else if job.uniqueID != "" {
		appends.UniqueKey = q.keys[uniqueKey]
		appends.UniqueField = job.uniqueID
	}

	appends.Commands = func(now int64) [][][]byte { return q.addCommands(&job, now, runningEntry) }
	for _, c := range appends.Commands(0) {
		name, key := c[0], c[1]
		appends.Types[string(key)] = keyTypes[string(name)]
	}
	entry, err := at.Remote.(command.Appender).Append(ctx, appends)
	existing, _ = parseUniqueEntry(string(entry))
	return existing, err
}

// keyTypes has the type of the key of each command that adds a job.
var keyTypes = map[string]string{"RPUSH": "list", "ZADD": "zset", "HSET": "hash"}

// parseUniqueEntry returns the ID of the latest job in the entry of a unique ID, and whether that job is running.
func parseUniqueEntry(entry string) (id string, running bool) {
	holder, rest, _ := strings.Cut(entry, " ")
	location, rest, _ := strings.Cut(rest, " ")
	if next, _, _ := strings.Cut(rest, " "); next != "" {
		return next, false
	}
	return holder, strings.HasPrefix(location, "@")
}

// addCommands returns the commands that add a job at the given time. runningEntry is the entry of its unique ID if it
// must wait for a running job, and otherwise empty.
func (q *queue) addCommands(j *newJob, now int64, runningEntry string) [][][]byte {
	var commands [][][]byte
	var put [][]byte // lacks the record
	due := strconv.FormatInt(now+j.delay, 10)
	entry := j.id + " " + due
	switch {
	case runningEntry != "":
		put = arguments("ZADD", q.keys[scheduledKey], strconv.FormatInt(heldScore, 10))
		entry = runningEntry + " " + entry
	case j.delay > 0:
		put = arguments("ZADD", q.keys[scheduledKey], due)
	case j.limit != "":
		commands = append(commands, arguments("ZADD", q.keys[limitsKey], "LT", due, j.limit))
		put = arguments("ZADD", q.keys[scheduledKey], j.limit)
		entry = j.id + " " + j.limit
	default:
		put = arguments("RPUSH", q.keys[readyKey])
	}
	commands = append(commands, append(put, j.record(now)))
	if j.metadata != "" {
		commands = append(commands, arguments("HSET", q.keys[metaKey], j.id, j.metadata))
	}
	if j.uniqueID != "" {
		commands = append(commands, arguments("HSET", q.keys[uniqueKey], j.uniqueID, entry))
	}
	return commands
}

func arguments(words ...string) [][]byte {
	args := make([][]byte, len(words), len(words)+1)
	for i, word := range words {
		args[i] = []byte(word)
	}
	return args
}
