// Package queue implements a job queue with delayed jobs, retries and dead letters. It works on every writable store:
// in memory, in a directory, and on a Redis server or cluster, where any number of processes can share a queue.
//
//	emails := queue.New[Email](s, "emails", queue.Options{})
//	id, err := emails.Add(ctx, Email{To: "ada@example.com"})
//
//	// Run up to 8 jobs at a time until ctx is done.
//	err = emails.Run(ctx, 8, func(ctx context.Context, job queue.Job[Email]) error {
//		return send(ctx, job.Value)
//	})
//
// The README of this package leads from a first use to production.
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
// handler runs. An attempt fails if the handler returns an error, panics or exceeds its timeout, or if the lease
// expires, for example because the process was killed. After [Options.MaxAttempts] failed attempts the job becomes a
// dead letter. It stays in the store until you requeue or delete it; see [Queue.Dead].
//
// A finished job takes no memory. Idle workers write nothing. They wait for a pub/sub message or for the next due
// time, and poll every five seconds in case a message was lost.
//
// Due times and leases follow the store's clock, which for a remote store is the server's.
//
// # Guarantees
//
// Delivery is at least once. A job runs again if its worker dies before the result is stored. It can even run twice
// at the same time, if a worker stalls for longer than its lease, a canceled handler is slow to return or [Queue.Add]
// loses a reply. So can two jobs with one unique ID. The result of an attempt is ignored once the job has been taken
// from its worker.
//
// # Counting attempts
//
// A failed attempt does not count toward MaxAttempts if its error matches [store.ErrNoMemory], [store.ErrDisk] or
// cluster.ErrUnavailable. The job is retried for as long as it takes. The delay is that of Options.Backoff for the same
// attempt or one that grows with the job's age to at most a minute, whichever is longer. Nor does an attempt count if
// it fails while its worker cannot reach the store.
//
// A [Permanent] error always counts, and so does an expired lease that another process finds before the worker has
// reconnected. A process that has seen the outage too gives the worker up to 30 seconds, and one that has just started
// gives it five.
//
// A job that crashes its process costs the jobs that were running with it an attempt. To separate them, jobs whose
// leases expire together are retried at random times within [Options.Lease]. That period doubles with each attempt, up
// to an hour, and each Run starts only one such job at a time that is on its last attempt.
//
// # Logging
//
// Each failed attempt is logged to the store's logger, with the names of the queue and the job and the handler's
// error. Similar errors are logged up to 10 times a minute. A record has a trace_id if the store has a tracer or the
// job has a traceparent header.
//
// If the store has no Logger, slog.Default receives dead letters, hung handlers, expired leases, failures in a full
// store, jobs that cannot be decoded after five minutes, and a job's other failures from the fifth on. These records
// omit the handler's error, unless [Options.LogJobData] is set.
//
// Unless [Options.LogJobData] is set, the job's strings, byte slices, unique ID and headers are masked in the error,
// even if they are escaped, and so are the paths and queries of HTTP URLs. The job's numbers, single lower-case words
// from its sentences, and other data, such as hashes, are not.
//
// # Stored format
//
// The keys of a queue are named queue:{name}:ready and so on, after [Options.Prefix]. The name is their hash tag, so
// they are in one cluster slot. In the tag, "%" is written as "%25", "}" as "%7D", and an empty name as "%". Times are
// Unix milliseconds. A job's record is "<ID> <failed attempts> <time added> <encoded value>".
//
//	ready      list        records of jobs that were added without a delay
//	scheduled  sorted set  records of all other waiting jobs, scored by due time
//	running    hash        lease name -> record
//	leases     sorted set  lease names, scored by expiration time
//	dead       sorted set  "<ID> <attempts> <time added> <time failed> <quoted error>\n<encoded value>", with score 0
//
// The other keys are optional. Metadata is a URL's query with the parameters unique, timeout, limit, scheduled, crashed
// and h.<header>. A job's location is its score, or "@" and the name of its lease.
//
//	meta       hash        ID -> metadata of a waiting or running job
//	                       "<ID> error" -> last error of a job that runs or waits for its limit
//	                       "<ID> location" -> where a job has moved while Cancel searches for it
//	                       "<limit> backlog" -> time since which a rate limit's jobs have lacked workers
//	deadmeta   hash        ID -> metadata of a dead letter
//	unique     hash        unique ID -> "<ID> <location>", and " <ID> <due time>" of a job that Rerun holds
//	errors     sorted set  "<ID> <last error>", scored by the job's due time
//	limits     sorted set  rate limits with waiting jobs, scored by the time of their next token
//	buckets    sorted set  rate limits, scored by the time at which their token bucket is full
//	paused     string      the time of Pause
//	state      hash        "repeat:<schedule>" -> "<time of its last job> <specification>"
//	                       "schedule:<schedule>" -> "<time started> <time changed> <next time> <specification>"
//	                       "started" -> "", once Run has checked a Prefix
//
// A job that Rerun holds has the score 2^52 in scheduled. A rate limit is identified by a greater number, a hash of its
// key, which is also the score of its due jobs.
//
// Workers subscribe to the channel that has the name of the ready key. A message is empty, or the name of a canceled
// lease.
package queue
