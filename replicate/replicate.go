// Package replicate keeps copies of a store up to date. A primary store sends a [Follower] a snapshot of its data,
// and then every change.
//
// A store created as a follower provides a Follower, so replication within a process looks like this:
//
//	primary := store.New(store.Options{})
//	replica := store.New(store.Options{Follower: true})
//	err := primary.Replicate(ctx, replica.Follower(), replicate.Options{})
//
// To replicate between processes, give the primary a Follower that writes to a connection. At the other end, read
// from the connection and call the Follower of a store. Other consumers of changes, such as an index or a change
// data capture stream, implement Follower too. Package replicatetest tests an implementation.
//
// # Snapshots and records
//
// Every transaction that changes the primary produces a record with a position: 1, 2, 3 and so on. A follower
// receives a snapshot at one position, and then every later record, without gaps:
//
//	position   ...  1000 │ 1001 1002 1003 ...
//	                  │     │    │    │
//	follower    snapshot    records
//
// A follower that was disconnected resumes from its position if the primary still has the records after it. The
// primary holds the latest records in an in-memory backlog, which each follower reads at its own pace:
//
//	        dropped │ backlog                    │
//	... 997 998 999 │ 1000 1001 1002 1003 1004   │
//	                   ▲         ▲          ▲
//	           slow follower   another    the next record
//
// # Call sequence
//
// Each call of Replicate runs one stream, which calls the follower sequentially:
//
//	State                           report the follower's position
//	Create, Write..., Commit        receive a snapshot, or
//	Continue                        resume from the follower's position
//	Append, Append, ...             receive the records that follow
//
// Only the chunks of a snapshot are written concurrently. State and Create are called again when the primary's data
// is replaced, for example by Restore. Continue is called again when the history ID changes.
//
// # Slow followers
//
// Writers never wait for a follower. The backlog retains the records that a follower has not received, up to
// [Backlog.Lag] bytes. A follower is too slow if it falls further behind, or if one call takes longer than
// [Options.Timeout]. The context of its call is then canceled, and Replicate returns [ErrTooSlow] or, if
// [Options.Resync] is set, restarts with a snapshot.
//
// A store's Follower is not too slow while it waits for one of that store's transactions, such as a View of a key
// that a record changes. The timeout starts again after the wait, and if the follower falls too far behind before it
// has caught up, the stream restarts with a snapshot. The store reports the wait through the context of the call, so
// a Follower that wraps it must pass on that context or one derived from it. The report does not cross a connection.
//
// # Durability
//
// A record is sent to followers under the same rule as a reply to a client: with the sync policy "always", it is
// first synced to the primary's disk. With other policies, a primary that crashes may restart with fewer records
// than its followers have. A primary therefore uses a new history ID each time it starts, and its followers then
// begin with a snapshot.
package replicate

import (
	"context"
	"errors"
	"time"

	"github.com/residedb/reside/persist"
)

// A Follower receives a snapshot of a store, and then every change.
//
// Only one stream uses a Follower at a time. Another may use it after that stream has ended. The context passed to
// a method is canceled when the stream ends for any reason, and the method should then return promptly. An error
// from any method ends the stream, and Replicate returns it.
type Follower interface {
	// State returns the follower's history and position. It is the first call of a stream. Any unfinished work of
	// an earlier stream, such as a snapshot, is abandoned.
	State(ctx context.Context) (State, error)
	// Create begins a snapshot of the primary that will replace all of the follower's data. The existing data must
	// not change until Commit. After Commit the follower is at the snapshot's history and position. If Commit
	// fails, State reports where it is. A snapshot that is aborted or never committed must have no effect.
	//
	// See persist.SnapshotWriter for the order of chunks and the concurrency rules.
	Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error)
	// Continue announces that the next records follow the follower's current position. It must return ErrGap if
	// at.Position is not that position. at.History is either the ID that State returned or a new ID for the same
	// history, which the follower must use from then on.
	Continue(ctx context.Context, at State) error
	// Append applies one or more consecutive records. If the first record does not directly follow the follower's
	// position, Append must return ErrGap and change nothing. The records and their bytes are valid only during the
	// call, and must not be modified.
	//
	// If Append returns nil, the follower has all the records. After an error it may have a prefix of them, which
	// State reports.
	Append(ctx context.Context, records []persist.Record) error
}

// State identifies the data that a follower has: everything up to a position in a history. The zero State means
// that it has no data.
type State struct {
	History  string // history ID, as from NewHistory; "" if the follower has no data
	Position int64  // position of the last transaction applied
}

// Options configure a replication stream. The zero value uses the defaults.
type Options struct {
	// Resync restarts the stream with a snapshot when the follower is too slow, instead of returning ErrTooSlow. The
	// default is false.
	Resync bool
	// Timeout limits each call to the follower, including the write of one snapshot chunk. It is suspended while a
	// store's Follower waits for a transaction. It corresponds to Redis's repl-timeout, and must not be negative. The
	// default is one minute.
	Timeout time.Duration
}

// Backlog limits the records that a primary retains in memory for its followers. The zero value uses the defaults.
// A primary that has had no followers for the duration Keep retains nothing.
type Backlog struct {
	// Bytes is the size of the most recent records retained so that a disconnected follower can resume. It
	// corresponds to Redis's repl-backlog-size. The default is 1 MiB.
	Bytes int64
	// Lag is how many bytes of records a follower may fall behind, not counting the newest record, however large.
	// The backlog exceeds Lag by at most one record at each end. It corresponds to Redis's
	// client-output-buffer-limit. The default is 64 MiB.
	Lag int64
	// Keep is how long the backlog is retained after the last follower has disconnected. A negative value frees it
	// immediately. It corresponds to Redis's repl-backlog-ttl. The default is one minute.
	Keep time.Duration
}

// Replication errors. Use errors.Is to test for them.
var (
	// ErrTooSlow is returned when a follower falls more than Backlog.Lag behind, or a call to it exceeds
	// Options.Timeout.
	ErrTooSlow = errors.New("replicate: follower is too slow: it fell more than Backlog.Lag behind, or a call to it took longer than Options.Timeout")
	// ErrGap is returned by a follower when records do not directly follow its position.
	ErrGap = errors.New("replicate: records do not continue from the follower's position")
	// ErrSuperseded is returned when a newer stream has taken over the follower.
	ErrSuperseded = errors.New("replicate: this replication stream has ended because a newer stream to the same follower replaced it")
	// ErrNotFollower is returned when the store was not created as a follower, or has been promoted.
	ErrNotFollower = errors.New("replicate: store is not a follower: it was promoted, or created without Options.Follower")
)
