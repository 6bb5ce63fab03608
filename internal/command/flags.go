package command

import "strings"

// Flags is a set of command flags, as reported by COMMAND INFO.
type Flags uint32

// The command flags.
const (
	Write Flags = 1 << iota
	ReadOnly
	DenyOOM
	Admin
	PubSub
	NoScript
	Blocking
	Loading
	Stale
	SkipMonitor
	SkipSlowlog
	Asking
	Fast
	NoAuth
	MayReplicate
	NoMandatoryKeys
	NoAsyncLoading
	NoMulti
	AllowBusy
	Protected // this flag and the following ones are not reported by COMMAND

	WholeStore      // the op locks every stripe
	Immediate       // not queued by MULTI
	RunsQueue       // EXEC
	Reads           // a write whose lookups count as hits and misses, because its result depends on the data
	RunsScript      // like EVAL, may call any other command
	AllowSubscribed // allowed for a RESP2 client in subscribed mode
	Touches         // updates access times even under CLIENT NO-TOUCH (TOUCH)
	DeletesKeys     // only deletes whole keys, which a full disk does not prevent
)

var flagNames = [...]string{"write", "readonly", "denyoom", "admin", "pubsub", "noscript", "blocking", "loading", "stale",
	"skip_monitor", "skip_slowlog", "asking", "fast", "no_auth", "may_replicate", "no_mandatory_keys", "no_async_loading", "no_multi", "allow_busy"}

// AppendNames appends the names of the flags that COMMAND INFO reports to names.
func (f Flags) AppendNames(names []string) []string {
	for i, n := range flagNames {
		if f&(1<<i) != 0 && n != "may_replicate" {
			names = append(names, n)
		}
	}
	return names
}

// Has reports whether any flag in x is set.
func (f Flags) Has(x Flags) bool { return f&x != 0 }

// NameLen returns the number of arguments that form the command's name: 1, or 2 for a subcommand.
func (i *Info) NameLen() int { return 1 + strings.Count(i.Name, "|") }
