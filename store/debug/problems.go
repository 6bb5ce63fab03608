package debug

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/repl/replica"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
)

// The thresholds from which a state is reported as a problem.
const (
	nearLimit        = 0.9              // of the limit on memory or clients
	maxLinkLag       = 30 * time.Second // three pings of an idle primary
	maxReplicaSilent = 10 * time.Second // a replica acknowledges every second
	maxReplicaBehind = 16 << 20         // bytes
	maxBackupLag     = time.Minute
	maxLoadErrors    = 0.1 // of a cache's loads
)

// A problem is a state of the store that needs attention.
type problem struct {
	Severe bool // data is at risk, or calls fail
	Title  string
	Detail text
	Link   string // to a page with more details, or ""
}

// problems returns the problems in s, the severe ones first.
func (h *Handler) problems(s *status) []problem {
	all := slices.Concat(h.diskProblems(s), h.backupProblems(s), h.replicationProblems(s.link),
		memoryProblems(s), usageProblems(s))
	if s.notSynced {
		all = append(all, failure("The store has no data yet", lineOf("Reads fail until its first sync from the primary.")))
	}
	severe := slices.DeleteFunc(slices.Clone(all), func(p problem) bool { return !p.Severe })
	return append(severe, slices.DeleteFunc(all, func(p problem) bool { return p.Severe })...)
}

// remoteProblems returns the problems of the client of a remote store or a cluster node.
func (h *Handler) remoteProblems() (all []problem) {
	target := bridge.Target(h.store)
	// A cluster node reports its peers itself.
	if client, ok := target.Remote.(interface{ Outage() error }); ok && h.node == nil {
		if err := client.Outage(); err != nil {
			all = append(all, failure("The store cannot connect to its server", h.errorText(err)))
		}
	}
	return all
}

func warning(title, detail string) problem { return problem{Title: title, Detail: lineOf(detail)} }

func failure(title string, detail text) problem {
	return problem{Severe: true, Title: title, Detail: detail}
}

func (h *Handler) diskProblems(s *status) (all []problem) {
	for _, x := range []struct {
		title string
		err   error
	}{
		{"Writes are rejected because of a disk error", s.diskErr},
		{"The append log has failed", s.persistence.LogErr},
		{"The last save failed", s.persistence.Save.Err},
		{"The last log rewrite failed", s.persistence.Rewrite.Err},
	} {
		if x.err != nil {
			all = append(all, failure(x.title, h.errorText(x.err)))
		}
	}
	return all
}

func (h *Handler) backupProblems(s *status) (all []problem) {
	b := s.persistence.Backup
	if errors.Is(b.Err, store.ErrBackupConflict) {
		return []problem{failure("Writes are rejected", lineOf("Another store has taken over the continuous backup."))}
	}
	if b.Err != nil {
		all = append(all, failure("The continuous backup has failed", h.errorText(b.Err)))
	}
	if b.Lag > maxBackupLag {
		all = append(all, failure("The continuous backup is behind",
			lineOf("It may lack the writes of the last "+formatDuration(b.Lag)+".")))
	}
	return all
}

func (h *Handler) replicationProblems(status psync.Status) (all []problem) {
	switch {
	case errors.Is(status.Err, store.ErrBehind):
		all = append(all, failure("The store has lost data that a replica has", lineOf(store.ErrBehind.Error())))
	case status.Address == "":
	case status.Phase == psync.Loading:
		all = append(all, warning("A full sync from the primary is in progress", formatBytes(status.Loaded)+" received."))
	case status.Phase != psync.Following && status.Err != nil:
		all = append(all, failure("The link to the primary is down", h.linkErrorText(status.Err)))
	case status.Phase != psync.Following:
		all = append(all, warning("The store is not connected to its primary", "Last caught up: "+caughtUp(status.Lag)+"."))
	case status.Lag > maxLinkLag:
		all = append(all, warning("The store lags behind its primary", "Last caught up: "+caughtUp(status.Lag)+"."))
	}
	var lagging, offline int
	for _, r := range status.Replicas {
		if !r.Online {
			offline++
		} else if r.Lag > maxReplicaSilent || status.Offset-r.Offset > maxReplicaBehind {
			lagging++
		}
	}
	if offline > 0 {
		all = append(all, warning("Replicas are not in sync",
			fmt.Sprintf("Syncing or refused: %d of %d.", offline, len(status.Replicas))))
	}
	if lagging > 0 {
		all = append(all, warning("Replicas are lagging",
			fmt.Sprintf("Silent for over %s or more than %s behind: %d of %d.",
				formatDuration(maxReplicaSilent), formatBytes(maxReplicaBehind), lagging, len(status.Replicas))))
	}
	return all
}

func memoryProblems(s *status) []problem {
	if s.limit == 0 || float64(s.stats.Memory) < nearLimit*float64(s.limit) {
		return nil
	}
	used := fmt.Sprintf("%s of %s are used. ", formatBytes(s.stats.Memory), formatBytes(s.limit))
	switch {
	case s.policy != store.NoEviction && s.noVictim:
		return []problem{failure("Memory is full", lineOf(used+"Writes that add data fail, because the policy "+
			s.policy.String()+" may evict none of the remaining keys."))}
	case s.policy != store.NoEviction:
		return []problem{warning("Memory is near its limit", used+"The eviction policy is "+s.policy.String()+".")}
	case s.stats.Memory < s.limit:
		return []problem{warning("Memory is near its limit", used+"At the limit, writes that add data will fail.")}
	}
	return []problem{failure("Memory is full", lineOf(used+"Writes that add data fail, because eviction is off."))}
}

func usageProblems(s *status) (all []problem) {
	if n := s.stats.Panics; n > 0 {
		all = append(all, warning("Panics were contained", "The program's log has the details of "+formatCount(n)+"."))
	}
	for _, srv := range s.servers {
		if float64(srv.Clients) >= nearLimit*float64(srv.MaxClients) {
			all = append(all, warning("A server is near its limit of clients", fmt.Sprintf(
				"Connected: %d of %d. Rejected so far: %d.", srv.Clients, srv.MaxClients, srv.Rejected)))
		}
	}
	for _, c := range s.caches.Rows {
		if float64(c.LoadErrors) > maxLoadErrors*float64(c.Loads) {
			all = append(all, warning("A cache's loader is failing",
				fmt.Sprintf("%s: %s of %s loads failed.", cmp.Or(c.Name, "Cache["+c.KeyType+", "+c.ValueType+"]"),
					formatCount(c.LoadErrors), formatCount(c.Loads))))
		}
	}
	return all
}

// errorText returns the message of err if values may be shown. Otherwise it returns what the log would have, because
// the error of a storage backend or of another server can quote keys and values.
func (h *Handler) errorText(err error) text {
	return h.causeText(err, asynclog.Cause(scripterr.ForLog(err)))
}

// linkErrorText is like errorText for the error of the link to the primary.
func (h *Handler) linkErrorText(err error) text {
	if command, ok := errors.AsType[*psync.CommandError](err); ok {
		return h.causeText(err, replica.Cause((*replica.CommandError)(command)))
	}
	return h.causeText(err, replica.Cause(err))
}

// causeText returns the message of err if values may be shown, and otherwise a sentence with its public cause.
func (h *Handler) causeText(err error, public string) text {
	if h.opts.ShowValues {
		return lineOf(err.Error())
	}
	sentence := "Cause: " + strings.ReplaceAll(public, "reside: ", "") + "."
	if strings.Contains(public, asynclog.Withheld) {
		sentence += " The message is hidden, because it could contain keys or values."
	}
	return lineOf(sentence)
}
