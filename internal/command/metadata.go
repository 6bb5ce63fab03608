package command

import (
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
)

// groupCategories maps a command group to the ACL category that it implies.
var groupCategories = map[string]string{"string": "string", "bitmap": "bitmap", "hyperloglog": "hyperloglog", "list": "list", "set": "set", "sorted_set": "sortedset", "hash": "hash", "geo": "geo", "stream": "stream", "json": "json", "bf": "bloom", "scripting": "scripting"}

// Categories returns the command's ACL categories: the declared ones and those implied by its group and flags.
func (i *Info) Categories() []string {
	var list []string
	add := func(on bool, names ...string) {
		if on {
			list = append(list, names...)
		}
	}
	add(i.ACL != "", strings.Split(i.ACL, ",")...)
	add(i.Flags != 0 && groupCategories[i.Group] != "", groupCategories[i.Group]) // a container command has none
	add(i.Flags.Has(Write), "write")
	add(i.Flags.Has(ReadOnly) && i.Group != "scripting", "read")
	add(i.Flags.Has(Admin), "admin", "dangerous")
	add(i.Flags.Has(PubSub), "pubsub")
	add(i.Flags.Has(Blocking), "blocking")
	add(i.Flags.Has(Fast), "fast")
	add(!i.Flags.Has(Fast), "slow")
	return list
}

// AllCategories returns the names of all ACL categories.
func AllCategories() []string {
	return []string{"keyspace", "read", "write", "set", "sortedset", "list", "hash", "string", "bitmap", "hyperloglog", "geo", "stream",
		"pubsub", "admin", "fast", "slow", "blocking", "dangerous", "connection", "transaction", "scripting", "json", "bloom"}
}

// AppendShownFlags appends the flag names that COMMAND INFO reports for the command to names.
func (n *Named) AppendShownFlags(names []string) []string {
	names = n.Meta().Flags.AppendNames(names)
	if _, _, _, movable := n.KeyRange(); movable {
		names = append(names, "movablekeys")
	}
	return names
}

// KeyRange returns the legacy key positions that COMMAND reports: the first key, the last key (negative counts from
// the end) and the step. movable is true if a single range cannot describe all the keys.
func (n *Named) KeyRange() (first, last, step int, movable bool) {
	specs := n.Spec.Keys
	if len(specs) == 1 && specs[0].Plain() {
		k := specs[0]
		return k.Begin, k.End(), k.Step, false
	}
	first = math.MaxInt
	for _, k := range specs {
		adjacent := last == 0 || last == k.Begin-1
		if !k.Plain() || k.Step != 1 || !adjacent {
			movable = true
			continue
		}
		first = min(first, k.Begin)
		last = int(max(uint32(last), uint32(k.End())))
		if uint32(last) > math.MaxInt32 {
			last = int(int32(uint32(last)))
		}
	}
	if first == math.MaxInt {
		return 0, 0, 0, movable
	}
	return first, last, 1, movable
}

// tips maps each Redis command tip to the commands that have it. Tips tell cluster clients how to route a command
// and merge its replies, and mark nondeterministic output.
var tips = map[string]string{
	"nondeterministic_output": "client|info client|list dump function|stats hpttl hrandfield hscan httl info lastsave memory|doctor memory|malloc-stats memory|stats " +
		"migrate object|encoding object|freq object|idletime object|refcount pttl randomkey scan spop srandmember sscan time ttl xadd xautoclaim xclaim " +
		"xinfo|consumers xpending xtrim zrandmember zscan " +
		"cluster|bumpepoch cluster|count-failure-reports cluster|getkeysinslot cluster|info cluster|links cluster|myshardid " +
		"cluster|nodes cluster|replicas cluster|shards cluster|slaves cluster|slots slowlog|get slowlog|len " + latencyReports,
	"nondeterministic_output_order": "command command|docs command|info command|list function|list hgetall hkeys hvals keys module|list sdiff sinter smembers sunion",
	"request_policy:all_nodes": "client|setinfo client|setname config|resetstat config|rewrite config|set script|flush script|load " +
		"acl|deluser acl|save acl|setuser slowlog|get slowlog|len slowlog|reset latency|reset " + latencyReports,
	"request_policy:all_shards": "dbsize flushall flushdb info keys memory|doctor memory|malloc-stats memory|purge memory|stats ping randomkey wait " +
		"script|exists script|kill waitaof function|delete function|flush function|kill function|load function|restore function|stats",
	"request_policy:multi_shard":      "del exists mget mset msetex touch unlink",
	"request_policy:special":          "scan",
	"response_policy:agg_logical_and": "script|exists",
	"response_policy:agg_min":         "wait waitaof",
	"response_policy:agg_sum":         "dbsize del exists touch unlink slowlog|len latency|reset",
	"response_policy:all_succeeded": "client|setinfo client|setname config|resetstat config|rewrite config|set flushall flushdb memory|purge mset " +
		"msetex ping script|flush script|load function|delete function|flush function|load function|restore " +
		"acl|deluser acl|save acl|setuser slowlog|reset",
	"response_policy:one_succeeded": "script|kill function|kill",
	"response_policy:special":       "function|stats info memory|doctor memory|malloc-stats memory|stats randomkey scan " + latencyReports,
}

const latencyReports = "latency|doctor latency|graph latency|histogram latency|history latency|latest"

// tipIndex has the sorted tips of each command that has any. It is not a sync.OnceValue, whose initializer would link
// the tips into every program.
var tipIndex struct {
	once      sync.Once
	byCommand map[string][]string
}

func buildTipIndex() {
	tipIndex.byCommand = map[string][]string{}
	for _, tip := range slices.Sorted(maps.Keys(tips)) {
		for name := range strings.FieldsSeq(tips[tip]) {
			tipIndex.byCommand[name] = append(tipIndex.byCommand[name], tip)
		}
	}
}

// Tips returns the command's tips for COMMAND INFO, sorted. The caller must not modify them.
func (i *Info) Tips() []string {
	tipIndex.once.Do(buildTipIndex)
	return tipIndex.byCommand[i.Name]
}
