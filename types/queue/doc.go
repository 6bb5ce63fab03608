// Package queue implements a job queue with delayed jobs, retries and dead letters. It works on every store: in
// memory, in a directory, and on a Redis server or cluster, where any number of processes can share a queue.
//
//	emails := queue.New[Email](s, "emails", queue.Options{})
//	id, err := emails.Add(ctx, Email{To: "ada@example.com"})
//
//	// Run up to 8 jobs at a time until ctx is done.
//	err = emails.Run(ctx, 8, func(ctx context.Context, job queue.Job[Email]) error {
//		return send(ctx, job.Value)
//	})
//
// # Life cycle of a job
//
//	Add, AddAfter --> waiting --claim--> running --success--> deleted
//	                   ^   ^              |   |
//	                   |   +----retry-----+   | last attempt failed, or permanent error
//	                   |                      v
//	                   +-------Requeue------ dead
//
// A waiting job is delayed until it is due, and ready after that. Workers claim ready jobs in about the order in
// which they became due. A claim gives the worker a lease on the job, which [Queue.Run] renews for as long as the
// handler runs. An attempt fails if the handler returns an error or panics, or if the lease expires, for example
// because the process was killed. After [Options.MaxAttempts] failed attempts the job becomes a dead letter. It stays
// in the store until you requeue or delete it; see [Queue.Dead].
//
// A finished job takes no memory, and an empty queue has no keys. Idle workers write nothing. They wait for a
// pub/sub message or for the next due time, and poll every five seconds in case a message was lost.
//
// # Guarantees
//
// Delivery is at least once. A job runs again if its worker dies before the result is stored. It can even run twice
// at the same time, if a worker stalls for longer than its lease or if [Queue.Add] loses a reply. Make handlers
// idempotent, for example by using [Job.ID] as an idempotency key. The result of an attempt is ignored once the job
// has been taken from its worker.
//
// A job is as durable as any other write to the store:
//
//   - A crash loses the writes that the sync policy (Redis: appendonly and appendfsync) had not yet persisted.
//   - If Redis crashes while it writes a script's changes to its AOF, a later restart can apply half of them, which
//     loses jobs. Set aof-load-truncated to no, and repair such a file with redis-check-aof --fix.
//   - Redis replicates asynchronously, so a failover can undo the latest writes: an added job is lost, and a running
//     or finished job runs again. Set remote.Options.Wait to the number of replicas, so that Add succeeds only after
//     all of them have the job.
//   - An allkeys eviction policy can evict the queue's keys, and with them all jobs. The keys have no TTL, so they
//     are safe under noeviction and the volatile policies. When the store is full, Add fails with
//     [store.ErrNoMemory] or [store.ErrDisk], and workers continue to drain the queue.
//
// # Time
//
// Due times and leases follow the store's clock, which for a remote store is the server's. In a test, set
// store.Options.Clock to a redistest.Clock and advance it to make delayed jobs and retries due. A retry is
// scheduled shortly after its handler has returned, so wait until [Queue.Stats] counts it as delayed before you
// advance the clock. Advancing it by a whole lease at once expires the leases of running jobs, as a stalled process
// would.
//
// # Stored format
//
// A queue has up to five keys, named queue:{name}:ready and so on. The name is their hash tag, so they are in one
// cluster slot. In the tag, "%" is written as "%25", "}" as "%7D", and an empty name as "%". Times are Unix
// milliseconds. A job's record is "<ID> <failed attempts> <time added> <encoded value>".
//
//	ready      list        records of jobs that were added without a delay
//	scheduled  sorted set  records of all other waiting jobs, scored by due time
//	running    hash        lease name -> record
//	leases     sorted set  lease names, scored by expiration time
//	dead       sorted set  "<ID> <attempts> <time added> <time failed> <quoted error>\n<encoded value>", with score 0
//
// Workers subscribe to the channel that has the name of the ready key.
package queue
