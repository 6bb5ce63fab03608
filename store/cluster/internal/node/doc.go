// Package node implements a member of a cluster as a state machine. It has no clock, network or goroutine of its own:
// the caller delivers ticks and frames, and runs its background tasks. A simulation can therefore replay any run from
// a seed.
//
// # Shards
//
// Each shard is a Raft group whose entries hold the engine's records. Every member applies committed entries to its
// copy of the data. A new leader applies its whole log, and then forks its copy. Commands run on the fork as they do
// on a single store, and the fork's journal proposes their records. When the term ends, the fork is discarded, so
// nothing is ever rolled back.
//
//	command ▸ fork ▸ journal ▸ Raft ▸ copy on each member
//	  reply ◂─────── journal ◂ commit
//
// Every node has a Raft member for every shard. The member is empty and idle until the shard's leader adds it to the
// group and sends it a snapshot. Once it has been removed, the node replaces it with a new, empty member.
//
// # Invariants
//
//  1. A copy is exactly a prefix of the committed log. Only copies are saved, sent or backed up.
//  2. A fork is the whole log at its creation plus its own records, which are proposed in order and only in its term.
//     A read-only fork is the committed log, and ends when that grows.
//  3. No value, error or message from a fork is exposed until its records are committed, and a majority has confirmed
//     the leader after the call ran.
//  4. A member ID lives exactly as long as its log and vote. Messages to other IDs are dropped.
//  5. Only Raft changes a group's members. A copy is deleted only after its removal is committed.
//  6. The shard of a slot never changes.
//
// By 1 and 2, replay gives the state that the leader computed. By 3, each reply was true at some moment during its
// call. By 4 and 5, Raft's assumptions hold. By 6, a key has one log. No clock enters the argument. Only
// [Node.Recover] overrides these rules. A directory that was rolled back breaks 4, which corruption.go and compare.go
// detect. A node that changes its cluster (see rejoin.go) counts as crashed in the one that it leaves.
//
// # Reports
//
// Nodes send each other reports of their state. The latest reports form a node's topology, from which it derives
// routes, status and placement (see package plan). Nodes need not agree on the topology: a wrong route or plan costs
// only time.
//
// # Concurrency
//
// One goroutine, the loop, calls [Node.Tick] and [Node.Process], and never blocks. Syncing, applying,
// forking and snapshots are background tasks, which post their results to the loop. Unexported methods belong to the
// loop unless their comments say otherwise; the other exported methods are safe for concurrent use.
package node
