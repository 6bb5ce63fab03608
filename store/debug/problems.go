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
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/repl/replica"
	"github.com/residedb/reside/internal/server"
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
	maxLoadErrors    = 0.1 // of a cache's recent loads
)

// eventLifetime is how long an event, such as a panic, is reported as a problem.
const eventLifetime = 5 * time.Minute

func isRecent(event time.Time) bool { return time.Since(event) < eventLifetime }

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
		memoryProblems(s), serverProblems(s.servers))
	if s.notSynced {
		all = append(all, failure("The store has no data yet", lineOf("Reads fail until its first sync from the primary.")))
	}
	severe := slices.DeleteFunc(slices.Clone(all), func(p problem) bool { return !p.Severe })
	return append(severe, slices.DeleteFunc(all, func(p problem) bool { return p.Severe })...)
}

// remoteProblems returns the problems of the client of a remote store.
func (h *Handler) remoteProblems() []problem {
	client, ok := bridge.Target(h.store).Remote.(interface{ Outage() error })
	if !ok {
		return nil
	}
	if err := client.Outage(); err != nil {
		return []problem{failure("The store cannot connect to its server", h.errorText(err))}
	}
	return nil
}

func warning(title, detail string) problem { return problem{Title: title, Detail: lineOf(detail)} }

func failure(title string, detail text) problem {
	return problem{Severe: true, Title: title, Detail: detail}
}

func (h *Handler) diskProblems(s *status) (all []problem) {
	snapshot := "save"
	if s.isRewrite {
		snapshot = "log rewrite"
	}
	for _, x := range []struct {
		title string
		err   error
	}{
		{"Writes are rejected because of a disk error", s.diskErr},
		{"The append log has failed", s.persistence.LogErr},
		{"The last " + snapshot + " failed", s.snapshotErr},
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
	if isRecent(s.backupLoss) {
		all = append(all, warning("The backup's bucket has lost objects", "This was noticed "+ago(s.backupLoss)+
			". The store uploads its data again, but earlier moments may be lost. Check that the bucket's volume is "+
			"mounted, and that nothing deletes its objects."))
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
	case status.Address == "" && status.Err == nil: // a link through sentinels can fail before it has an address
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

func serverProblems(servers []server.Summary) (all []problem) {
	for _, srv := range servers {
		detail := fmt.Sprintf("Connected: %d of %d.", srv.Clients, srv.MaxClients)
		if isRecent(srv.LastFull) {
			all = append(all, warning("A server has rejected clients at its limit",
				detail+" The last was rejected "+ago(srv.LastFull)+"."))
		} else if float64(srv.Clients) >= nearLimit*float64(srv.MaxClients) {
			all = append(all, warning("A server is near its limit of clients", detail))
		}
	}
	return all
}

// programProblems returns the problems of the code that runs in this process, which every kind of store can have.
func (h *Handler) programProblems() (all []problem) {
	// The client of a remote store has an engine of its own.
	last := slices.MaxFunc([]time.Time{h.eng.Panics().Last, bridge.Target(h.store).Engine.Panics().Last}, time.Time.Compare)
	if isRecent(last) {
		all = append(all, warning("A panic was contained", "It occurred "+ago(last)+". The program's log has the details."))
	}
	for _, c := range h.caches().Rows {
		loads := min(c.Loads, handles.RecentLoads)
		last := c.LastLoadFailure
		if last == nil || !isRecent(last.Time) || float64(c.RecentLoadErrors) <= maxLoadErrors*float64(loads) {
			continue
		}
		name := cmp.Or(c.Name, "Cache["+c.KeyType+", "+c.ValueType+"]")
		all = append(all, warning("A cache's loader is failing",
			fmt.Sprintf("%s: %d of the last %d loads failed. %s", name, c.RecentLoadErrors, loads, h.errorText(last.Err))))
	}
	return all
}

func ago(event time.Time) string {
	return formatDuration(max(time.Since(event).Round(time.Second), time.Second)) + " ago"
}

// errorText returns the message of err if values may be shown. Otherwise it returns what the log would have, because
// the error of a storage backend or of another server can quote keys and values.
func (h *Handler) errorText(err error) text {
	return h.causeText(err, asynclog.Cause(scripterr.ForLog(err)))
}

// linkErrorText is like errorText for the error of a link to the primary or to a replica.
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
