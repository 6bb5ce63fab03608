// Package changefeed implements Store.Replicate. A Feed sends a primary's records to its followers, and a Sink
// applies them to a follower store.
//
//	primary's engine ─ Record ▸ │ backlog │ ─ sender ▸ replicate.Follower
//	                                        ─ sender ▸ Sink ▸ follower's engine ─ ...
//
// Every store has both, because a follower may have followers of its own and may be promoted. The feed collects
// records only while it has followers, and for a limited time afterwards.
package changefeed
