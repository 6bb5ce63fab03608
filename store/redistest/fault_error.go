package redistest

import (
	"fmt"
	"strings"

	"github.com/residedb/reside/internal/cluster"
)

// Errors that Redis answers for the state it is in, for Fault.Error. The words of a
// code are what client libraries look at.
const (
	// Loading: Redis reads its files.
	Loading = "LOADING Redis is loading the dataset in memory"
	// ReadOnly: a write to a replica.
	ReadOnly = "READONLY You can't write against a read only replica."
	// OutOfMemory: a write that needs room.
	OutOfMemory = "OOM command not allowed when used memory > 'maxmemory'."
	// Busy: a script runs for long.
	Busy = "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."
	// MasterDown: a replica has lost its primary.
	MasterDown = "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."
	// NoReplicas: too few replicas take writes (min-replicas-to-write).
	NoReplicas = "NOREPLICAS Not enough good replicas to write."
	// NoAuth: the client has given no password.
	NoAuth = "NOAUTH Authentication required."
	// DiskFailed: a write after a snapshot has failed.
	DiskFailed = "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. " +
		"Commands that may modify the data set are disabled, because this instance is configured to report errors during writes " +
		"if RDB snapshotting fails (stop-writes-on-bgsave-error option). Please check the Redis logs for details about the RDB error."
)

// Errors of a cluster, for Fault.Error.
const (
	// TryAgain: a command has keys on both sides while their slot moves.
	TryAgain = "TRYAGAIN Multiple keys request during rehashing of slot"
	// CrossSlot: the keys of a command are in several slots.
	CrossSlot = "CROSSSLOT Keys in request don't hash to the same slot"
	// ClusterDown: the cluster takes no commands.
	ClusterDown = "CLUSTERDOWN The cluster is down"
	// SlotNotServed: no node has the slot of the key.
	SlotNotServed = "CLUSTERDOWN Hash slot not served"
	// ClusterReading: the cluster takes no writes.
	ClusterReading = "CLUSTERDOWN The cluster is down and only accepts read commands"
)

// Moved is the error by which a node of a cluster sends a client on for good: the
// key's slot is at the address, "host:port".
func Moved(key, addr string) string { return fmt.Sprintf("MOVED %d %s", Slot(key), addr) }

// Ask is the error by which a node sends a client to another for one command, while
// the key's slot moves there.
func Ask(key, addr string) string { return fmt.Sprintf("ASK %d %s", Slot(key), addr) }

// Slot is the number of a key's slot in a cluster, 0 to 16383. Of a key with a tag,
// "{user1}:cart", the tag alone counts.
//
// Redis: CLUSTER KEYSLOT
func Slot(key string) int { return cluster.KeySlot([]byte(key)) }

// checkError says what is wrong with the text of an error.
func checkError(text string) error {
	if strings.ContainsAny(text, "\r\n") {
		return fmt.Errorf("a line end in the error %q", text)
	}
	if code, _, _ := strings.Cut(text, " "); code != strings.ToUpper(code) || text != "" && code == "" {
		return fmt.Errorf("no code in capital letters, as ERR, before the error %q", text)
	}
	return nil
}
