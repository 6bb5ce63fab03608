package queue

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// ErrDuplicate means that a job was not added because another job has its [JobOptions.UniqueID].
var ErrDuplicate = errors.New("reside: a job with this unique ID is waiting or running")

// JobOptions configures one job. Its unique ID and headers may have up to 16 KiB together, in URL encoding.
type JobOptions struct {
	// Delay is the time until the job is due. A negative delay is treated as zero. The default is zero.
	Delay time.Duration

	// UniqueID prevents a second job with the same UniqueID from being added while this one is waiting or running.
	// The ID is free again when the job has succeeded, is canceled or becomes a dead letter. The default is none.
	UniqueID string

	// Rerun adds the job even if the job with its UniqueID is running, and holds it until that job has succeeded, is
	// canceled or becomes a dead letter. A waiting job with the UniqueID still makes it a duplicate. Either way, an
	// attempt starts after the call. So for a job that reacts to a change, treat [ErrDuplicate] as success, and let the
	// handler read the current data. Rerun requires UniqueID. The default is false.
	Rerun bool

	// Limit is the rate at which the jobs with the same [Limit.Key] start. The default is no limit.
	Limit Limit

	// Timeout replaces the workers' [Options.Timeout] for this job. The default is zero, which keeps that option.
	Timeout time.Duration

	// Headers are stored with the job, for context such as a request ID; see [Job.Headers]. The default is none.
	Headers map[string]string
}

// Add adds a job that is ready immediately, and returns its ID. O(1).
//
// On a server that can evict the job, Add fails with store.ErrOptions; see [Options.Accept].
//
// On a remote store, Add repeats its request once if the reply is lost, so the job may be added twice, with the same
// ID. If the second request fails too, the job may or may not have been added: Add returns its ID with an error that
// matches remote.ErrUnknown. It also returns the ID with store.ErrNotDurable. With any other error the ID is empty.
func (q *Queue[T]) Add(ctx context.Context, v T) (id string, err error) {
	return q.add(ctx, q.untyped.store, v, JobOptions{})
}

// AddAfter is like Add, but the job is not due until delay has elapsed. A negative delay is treated as zero.
// O(log n).
func (q *Queue[T]) AddAfter(ctx context.Context, v T, delay time.Duration) (id string, err error) {
	return q.add(ctx, q.untyped.store, v, JobOptions{Delay: delay})
}

// AddWith is like Add, with options. If another job has o.UniqueID, AddWith returns that job's ID and an error that
// matches [ErrDuplicate]. If o is invalid, the error matches [store.ErrOptions].
func (q *Queue[T]) AddWith(ctx context.Context, v T, o JobOptions) (id string, err error) {
	return q.add(ctx, q.untyped.store, v, o)
}

func (q *Queue[T]) add(ctx context.Context, db store.DB, v T, o JobOptions) (id string, err error) {
	return q.untyped.add(ctx, db, o, func() ([]byte, error) { return q.codec.Append(nil, v) })
}

// A Tx adds jobs to a queue inside a transaction.
type Tx[T any] struct {
	queue *Queue[T]
	tx    store.DB
}

// In returns a handle that adds jobs inside the transaction tx, so that they exist only if the transaction commits.
//
// In the process, add them last in a slow transaction, because from then on the queue's other users wait for it. On a
// remote store, adding a job causes no conflict, unless another client adds a job with the same unique ID, or, with
// [JobOptions.Rerun], that job changes its state. On a cluster, the transaction's other keys need the queue's hash
// tag, which is that of [Options.Prefix], or else the queue's name.
func (q *Queue[T]) In(tx *store.Tx) Tx[T] { return Tx[T]{q, q.untyped.in(tx)} }

func (q *queue) in(tx *store.Tx) store.DB {
	to := bridge.Target(tx)
	if joined := bridge.Target(q.store).JoinAnyDB(to); joined != to {
		return bridge.NewDBRef(joined) // every call fails
	}
	return tx.Select(q.db)
}

// Add is like [Queue.Add].
func (t Tx[T]) Add(ctx context.Context, v T) (id string, err error) {
	return t.queue.add(ctx, t.tx, v, JobOptions{})
}

// AddAfter is like [Queue.AddAfter].
func (t Tx[T]) AddAfter(ctx context.Context, v T, delay time.Duration) (id string, err error) {
	return t.queue.add(ctx, t.tx, v, JobOptions{Delay: delay})
}

// AddWith is like [Queue.AddWith].
func (t Tx[T]) AddWith(ctx context.Context, v T, o JobOptions) (id string, err error) {
	return t.queue.add(ctx, t.tx, v, o)
}

// A newJob is a job that is about to be added.
type newJob struct {
	id       string
	payload  []byte
	delay    int64 // in milliseconds
	metadata string
	uniqueID string
	rerun    bool
	limit    string // the score of its rate limit, or ""
}

// jobOverhead is about the memory of a job without its value and metadata.
const jobOverhead = 200

func (j *newJob) size() int64 { return int64(len(j.payload) + len(j.metadata) + jobOverhead) }

// appendArgs appends the arguments of the function addJob in add_job.lua.
func (j *newJob) appendArgs(args []any) []any {
	return append(args, j.id, j.payload, j.delay, j.metadata, j.uniqueID, j.rerun, j.limit)
}

// record returns the job's record, given the time in Unix milliseconds.
func (j *newJob) record(now int64) []byte {
	record := append(make([]byte, 0, len(j.id)+len(j.payload)+20), j.id...)
	record = strconv.AppendInt(append(record, " 0 "...), now, 10)
	return append(append(record, ' '), j.payload...)
}

// An encodeFunc returns the encoding of one job's value.
type encodeFunc func() ([]byte, error)

// newJob checks o, and returns a job without an ID and a value.
func (o *JobOptions) newJob() (newJob, error) {
	// Encoding makes several copies, and only adds to the size.
	size := len(o.UniqueID)
	for name, value := range o.Headers {
		size += len(name) + len(value)
	}
	if size > maxMetadata {
		return newJob{}, errMetadataSize(size)
	}

	limit, err := o.Limit.encode()
	m := metadata{uniqueID: o.UniqueID, timeout: o.Timeout, limit: limit, headers: encodeHeaders(o.Headers)}
	j := newJob{delay: millis(o.Delay), metadata: m.encode(), uniqueID: o.UniqueID, rerun: o.Rerun}
	j.limit, _, _ = strings.Cut(limit, ",")
	switch {
	case err != nil:
		return j, fmt.Errorf("%w: %w", store.ErrOptions, err)
	case o.Timeout < 0:
		return j, fmt.Errorf("%w: Timeout must not be negative", store.ErrOptions)
	case o.Rerun && o.UniqueID == "":
		return j, fmt.Errorf("%w: Rerun needs a UniqueID", store.ErrOptions)
	case len(j.metadata) > maxMetadata:
		return j, errMetadataSize(len(j.metadata))
	}
	return j, nil
}

func errMetadataSize(size int) error {
	return fmt.Errorf("%w: UniqueID and Headers have at least %d bytes, but the limit is %d", store.ErrOptions, size, maxMetadata)
}

// prepare checks and encodes a job.
func (q *queue) prepare(o JobOptions, encode encodeFunc) (newJob, error) {
	j, err := o.newJob()
	if err != nil {
		return j, err
	}
	j.id = newID(q.eng.Clock().Now())
	if j.payload, err = encode(); err != nil {
		return j, ensureIs(err, types.ErrEncode)
	}
	return j, q.checkSize(len(j.payload))
}

// checkSize rejects a value that is too large for the scripts of an in-process store, because no worker could claim
// the job or those after it.
func (q *queue) checkSize(size int) error {
	if limit := q.eng.ScriptMemory() / 3; int64(size) > limit && bridge.Target(q.store).Remote == nil {
		return fmt.Errorf("%w: the job has %d bytes, but store.Options.MaxScriptMemory allows only %d",
			engine.ErrOversized, size, limit)
	}
	return nil
}

// add adds a job through db, which is the queue's store or a transaction on it.
func (q *queue) add(ctx context.Context, db store.DB, o JobOptions, encode encodeFunc) (id string, err error) {
	j, err := q.prepareTraced(ctx, o, encode)
	if err != nil {
		return "", q.wrap("add", err)
	}
	if err := q.checkAdd(ctx, db); err != nil {
		return "", q.wrap("add", err)
	}
	q.register()
	at := bridge.Target(db)
	switch {
	case at.Remote != nil && at.Tx != nil:
		id, err = q.addInRemoteTx(ctx, at, j)
	case at.Remote == nil && j.metadata == "":
		err = q.addLocally(ctx, db, j)
	default:
		id, err = q.addByScript(ctx, db, &j)
	}
	switch {
	case id != "" && id != j.id:
		return id, q.annotate("add", ErrDuplicate)
	case !failed(err) || errors.Is(err, command.ErrUnknown):
		return j.id, q.wrap("add", err)
	case errors.Is(err, store.ErrInTx): // its advice to use In applies here
		return "", q.annotate("add", err)
	}
	return "", q.wrap("add", err)
}

// failed reports whether err means that a call to the store has no result. An unconfirmed write has one.
func failed(err error) bool { return err != nil && !command.Unconfirmed(err) }

// addByScript adds a job. If its unique ID is in use, it returns the existing job's ID instead.
func (q *queue) addByScript(ctx context.Context, db store.DB, j *newJob) (existing string, err error) {
	// Each key costs the server time.
	keys := q.keys
	switch {
	case j.metadata == "":
		keys = keys[:scheduledKey+1]
	case j.limit == "":
		keys = keys[:uniqueKey+1]
	}
	duplicate, err := onlyRow(addScript.runRepeatable(ctx, db, keys, j.appendArgs(nil)...))
	return duplicate.text("existing"), err
}
