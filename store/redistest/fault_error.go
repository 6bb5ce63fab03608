package redistest

import (
	"fmt"
	"strings"

	"github.com/residedb/reside/internal/hashslot"
)

// Errors that Redis returns because of its state, for use as Fault.Error. Client libraries recognize them by their
// text.
const (
	// Loading is returned while Redis loads its data from disk.
	Loading = "LOADING Redis is loading the dataset in memory"
	// ReadOnly is returned for a write to a replica.
	ReadOnly = "READONLY You can't write against a read only replica."
	// OutOfMemory is returned for a write that needs memory when maxmemory is exceeded.
	OutOfMemory = "OOM command not allowed when used memory > 'maxmemory'."
	// Busy is returned while a long-running script blocks the server.
	Busy = "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."
	// MasterDown is returned by a replica that has lost the connection to its primary.
	MasterDown = "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."
	// NoReplicas is returned for a write when too few replicas are connected (min-replicas-to-write).
	NoReplicas = "NOREPLICAS Not enough good replicas to write."
	// NoAuth is returned to a client that has not authenticated.
	NoAuth = "NOAUTH Authentication required."
	// DiskFailed is returned for a write after a snapshot has failed.
	DiskFailed = "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. " +
		"Commands that may modify the data set are disabled, because this instance is configured to report errors during writes " +
		"if RDB snapshotting fails (stop-writes-on-bgsave-error option). Please check the Redis logs for details about the RDB error."
)

// Errors that a Redis cluster returns, for use as Fault.Error.
const (
	// TryAgain is returned during slot migration when a command's keys are split between two nodes.
	TryAgain = "TRYAGAIN Multiple keys request during rehashing of slot"
	// CrossSlot is returned when a command's keys are in different slots.
	CrossSlot = "CROSSSLOT Keys in request don't hash to the same slot"
	// ClusterDown is returned when the cluster accepts no commands.
	ClusterDown = "CLUSTERDOWN The cluster is down"
	// SlotNotServed is returned when no node owns the key's slot.
	SlotNotServed = "CLUSTERDOWN Hash slot not served"
	// ClusterReading is returned for a write when the cluster accepts only reads.
	ClusterReading = "CLUSTERDOWN The cluster is down and only accepts read commands"
)

// Moved returns the MOVED error that permanently redirects a client to the node at addr ("host:port") for the slot
// of key.
func Moved(key, addr string) string { return fmt.Sprintf("MOVED %d %s", Slot(key), addr) }

// Ask returns the ASK error that redirects a client to the node at addr for one command, while the slot of key is
// migrating there.
func Ask(key, addr string) string { return fmt.Sprintf("ASK %d %s", Slot(key), addr) }

// Slot returns the cluster hash slot of key, from 0 to 16383. If the key has a hash tag, as in "{user1}:cart", only
// the tag is hashed.
//
// Redis: CLUSTER KEYSLOT
func Slot(key string) int { return hashslot.KeySlot([]byte(key)) }

// checkError returns an error if text is neither empty nor a valid error reply: a single line that begins with an
// upper-case code.
func checkError(text string) error {
	if strings.ContainsAny(text, "\r\n") {
		return fmt.Errorf("error reply %q contains a line break", text)
	}
	code, _, _ := strings.Cut(text, " ")
	if code != strings.ToUpper(code) || strings.HasPrefix(text, " ") {
		return fmt.Errorf("error reply %q must begin with an upper-case code, such as ERR", text)
	}
	return nil
}
