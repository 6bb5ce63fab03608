package queue

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This file adds jobs without a script, which is several times faster in the process, and causes no conflicts in a remote
// transaction. appendWrites decides what to write, and the other functions send those writes to the store.

// A write is one of the commands that add a job.
type write struct {
	command writeCommand
	key     string
	score   int64  // of a member
	field   string // of a hash
	value   []byte // the element, the member or the field's value
}

type writeCommand int

const (
	pushElement writeCommand = iota // RPUSH
	addMember                       // ZADD
	lowerScore                      // ZADD LT
	setField                        // HSET
)

// appendWrites appends the writes that add a job at the given time, as add_job.lua does. runningEntry is the entry of
// the job's unique ID if the job must wait for a running one, and otherwise empty.
func (q *queue) appendWrites(writes []write, j *newJob, now int64, runningEntry string) []write {
	due := now + j.delay
	location := due
	put := write{command: addMember, key: q.keys[scheduledKey], value: j.record(now)}
	switch {
	case runningEntry != "":
		put.score = heldScore
	case j.delay > 0:
		put.score = due
	case j.limit != "":
		writes = append(writes, write{command: lowerScore, key: q.keys[limitsKey], score: due, value: []byte(j.limit)})
		put.score, _ = strconv.ParseInt(j.limit, 10, 64) // Limit.encode has formatted it
		location = put.score
	default:
		put.command = pushElement
		put.key = q.keys[readyKey]
	}
	writes = append(writes, put)

	if j.metadata != "" {
		writes = append(writes, write{command: setField, key: q.keys[metaKey], field: j.id, value: []byte(j.metadata)})
	}
	if j.uniqueID == "" {
		return writes
	}
	entry := j.id + " " + strconv.FormatInt(location, 10)
	if runningEntry != "" {
		entry = runningEntry + " " + entry
	}
	return append(writes, write{command: setField, key: q.keys[uniqueKey], field: j.uniqueID, value: []byte(entry)})
}

// arguments returns w as a request to a server, and the type of its key.
func (w *write) arguments() (args [][]byte, keyType string) {
	var words []string
	switch score := strconv.FormatInt(w.score, 10); w.command {
	case pushElement:
		words, keyType = []string{"RPUSH", w.key}, "list"
	case addMember:
		words, keyType = []string{"ZADD", w.key, score}, "zset"
	case lowerScore:
		words, keyType = []string{"ZADD", w.key, "LT", score}, "zset"
	case setField:
		words, keyType = []string{"HSET", w.key, w.field}, "hash"
	}
	for _, word := range words {
		args = append(args, []byte(word))
	}
	return append(args, w.value), keyType
}

// addLocally adds jobs to an in-process store with one command. So no job may have metadata, and only a single job may
// have a delay.
func (q *queue) addLocally(ctx context.Context, db store.DB, jobs ...newJob) error {
	now := bridge.Target(db).Engine.WallMillis()
	var single [1]write // so that Add does not allocate the list
	writes := slices.Grow(single[:0], len(jobs))
	for i := range jobs {
		writes = q.appendWrites(writes, &jobs[i], now, "")
	}

	first := &writes[0]
	if first.command == addMember {
		scheduled := types.NewZSet[[]byte](db, first.key)
		_, err := scheduled.Add(ctx, first.value, float64(first.score))
		if failed(err) {
			return err
		}
		if rank, _, rankErr := scheduled.Rank(ctx, first.value); rank == 0 || rankErr != nil {
			q.wakeWorkers(ctx, db)
		}
		return err
	}

	records := make([][]byte, len(writes))
	for i := range writes {
		records[i] = writes[i].value
	}
	length, err := types.NewList[[]byte](db, first.key).PushBack(ctx, records...)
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

	for _, w := range q.appendWrites(nil, &job, 0, runningEntry) {
		_, appends.Types[w.key] = w.arguments()
	}
	appends.Commands = func(now int64) (commands [][][]byte) {
		for _, w := range q.appendWrites(nil, &job, now, runningEntry) {
			args, _ := w.arguments()
			commands = append(commands, args)
		}
		return commands
	}
	entry, err := at.Remote.(command.Appender).Append(ctx, appends)
	existing, _ = parseUniqueEntry(string(entry))
	return existing, err
}

// parseUniqueEntry returns the ID of the latest job in the entry of a unique ID, and whether that job is running.
func parseUniqueEntry(entry string) (id string, running bool) {
	holder, rest, _ := strings.Cut(entry, " ")
	location, rest, _ := strings.Cut(rest, " ")
	if next, _, _ := strings.Cut(rest, " "); next != "" {
		return next, false
	}
	return holder, strings.HasPrefix(location, "@")
}
