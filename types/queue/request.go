package queue

import (
	"context"
	"slices"
	"strconv"
	"time"
)

// This file encodes the arguments of exchange.lua, and decodes its reply.

// The actions that the script can apply to a lease.
const (
	actionAck     = "ack"     // deletes the job
	actionRenew   = "renew"   // extends the lease
	actionRetry   = "retry"   // schedules the job
	actionBury    = "bury"    // makes the job a dead letter
	actionRelease = "release" // makes the job ready, unchanged
)

// A request holds the arguments of the script, except the lease time.
type request struct {
	results    []result // the actions to apply first
	wanted     int      // the number of jobs to claim
	prefix     string   // the unique prefix for the names of new leases
	lostPrefix string   // if leases with this prefix exist, they are renewed and returned instead of new ones

	scan         bool  // whether to look beyond the ready list; the following fields apply only then
	repair       bool  // whether to look for orphaned jobs
	limitedFirst bool  // whether it is the turn of the jobs with a rate limit
	expiredBy    int64 // leases that had expired by this time, in Unix milliseconds, are taken over
}

// A response is the result of the script.
type response struct {
	drained bool     // fewer jobs were ready than wanted
	full    bool     // the store had no memory for the results
	lost    []string // the names of the leases that had ended before their actions
	expired []*lease // the new leases of jobs whose leases had expired
	claimed []*lease

	scanned     bool          // the following fields are set
	now         int64         // the store's time, in Unix milliseconds
	untilDue    time.Duration // of the next job
	untilExpiry time.Duration // of the next lease
}

// send runs the script, or its fast path.
func (q *queue) send(ctx context.Context, r request) (response, error) {
	onlyAcks := !slices.ContainsFunc(r.results, func(res result) bool { return res.action != actionAck })
	if onlyAcks && r.lostPrefix == "" && !r.scan {
		rows, err := q.sendFast(ctx, r)
		if len(rows) == 0 || rows[0].kind() != "declined" {
			return parseResponse(rows, false), err
		}
	}

	var acks, metadataAcks, renewals, actions []any
	for _, res := range r.results {
		switch {
		case res.action == actionAck && !res.hasMetadata:
			acks = append(acks, res.name)
		case res.action == actionAck:
			metadataAcks = append(metadataAcks, res.name, res.id, res.uniqueID)
		case res.action == actionRenew:
			renewals = append(renewals, res.name)
		default:
			actions = res.appendArgs(actions)
		}
	}
	options := []any{
		millis(q.opts.Lease), r.wanted, r.prefix, r.lostPrefix, r.scan, r.repair, r.limitedFirst, r.expiredBy,
		len(acks), len(metadataAcks), len(renewals),
	}
	args := slices.Concat(options, acks, metadataAcks, renewals, actions)
	rows, err := exchangeScript.run(ctx, q.store, q.keys, args...)
	return parseResponse(rows, true), err
}

// sendFast runs exchange_fast.lua.
func (q *queue) sendFast(ctx context.Context, r request) ([]row, error) {
	args := append(make([]any, 0, 4+len(r.results)), millis(q.opts.Lease), r.wanted, r.prefix, len(r.results))
	for _, res := range r.results {
		args = append(args, res.name)
	}
	for _, res := range r.results {
		if res.hasMetadata {
			args = append(args, res.id, res.uniqueID)
		}
	}
	return fastExchangeScript.run(ctx, q.store, q.keys[:uniqueKey+1], args...)
}

// appendArgs appends the arguments of the script's function finish.
func (r result) appendArgs(args []any) []any {
	var metadata, header, value string
	if r.counted {
		header = r.id + " " + strconv.Itoa(r.failures+1) + " " + strconv.FormatInt(r.added, 10) + " "
		value = r.payload
	}
	lastError := truncate(r.text, maxWaitingText)
	switch m := r.metadata; {
	case r.action == actionBury:
		m.crashed = false
		metadata = m.encode()
		lastError = strconv.Quote(r.text)
	case r.counted && m.crashed:
		metadata = m.encode()
	}
	return append(args, r.name, r.action, r.id, millis(r.delay), metadata, lastError, header, value)
}

// parseResponse parses a reply. mayHaveErrors is false if all jobs come from the ready list. Any other job may have its
// last error in the key meta, which acknowledging it must delete.
func parseResponse(rows []row, mayHaveErrors bool) (resp response) {
	var latest []*lease // of the last row of jobs
	for _, r := range rows {
		switch r.kind() {
		case "claimed":
			latest = parseLeases(r[1:])
			resp.claimed = append(resp.claimed, latest...)
		case "expired":
			latest = parseLeases(r[1:])
			resp.expired = append(resp.expired, latest...)
		case "metadata":
			for i, text := range r[1:] {
				if l := latest[i]; !l.corrupt && (text != "" || mayHaveErrors) {
					l.setMetadata(text)
				}
			}
		case "lost":
			resp.lost = append(resp.lost, r.text("lost"))
		case "drained":
			resp.drained = true
		case "full":
			resp.full = true
		case "scanned":
			resp.scanned = true
			resp.now = r.number("scanned")
			resp.untilDue = r.duration("untilDue")
			resp.untilExpiry = r.duration("untilExpiry")
		}
	}
	return resp
}

// parseLeases parses the name and the record of each lease.
func parseLeases(pairs []string) []*lease {
	leases := make([]*lease, len(pairs)/2)
	for i := range leases {
		name, record := pairs[2*i], pairs[2*i+1]
		l := &lease{name: name, stored: parseRecord(record, "")}
		if l.corrupt { // the record becomes the value of a dead letter
			l.id = name
		}
		leases[i] = l
	}
	return leases
}
