package server

// sessionDimensions returns the dimensions of the store, the server and its connections.
func sessionDimensions() []dimension {
	const (
		library = `#!lua\sname=lib$j\nredis.register_function('f$j',function()return(1)end)`
		another = `#!lua\sname=new\nredis.register_function('new',function()return(1)end)`
		sha     = "930269f31393d0be681588b6ab08dccee7d6bb67" // SHA-1 of return(1)
	)
	return []dimension{{
		name: "keys", setup: "MSET {k$j v}; {SET t$j v EX 1000;}", debug: true,
		constant: `
			DBSIZE; RANDOMKEY; SCAN 0; SCAN 0 MATCH x* TYPE list
			SET new v EX 500; DEL new
			SWAPDB 0 1; SWAPDB 0 1
			SELECT 1; SET k v; RANDOMKEY; SCAN 0; KEYS *; FLUSHDB; SELECT 0
			INFO
			MEMORY STATS; MEMORY DOCTOR
			DEBUG OBJECT k1`,
		linear: `
			KEYS *; SCAN 0 COUNT $n
			MSET {k$j v}; FLUSHALL
			DEBUG DIGEST`,
	}, {
		name: "keys under LFU", setup: "CONFIG SET maxmemory-policy allkeys-lfu; MSET {k$j v}",
		constant: `
			OBJECT FREQ k1`,
	}, {
		name: "session arguments", size: 1000, setup: "SCRIPT LOAD return(1)",
		linear: `
			WATCH {k$j}; UNWATCH
			WATCH {k$j}; MULTI; EXEC
			MULTI; {SET k$j v;} DISCARD
			MULTI; {SET k$j v;} EXEC
			WATCH {k$j}; MULTI; {SET k$j v;} EXEC
			BLPOP {k$j} 0.001
			XREAD BLOCK 1 STREAMS {k$j} {$}
			SUBSCRIBE {c$j}; UNSUBSCRIBE {c$j}
			SSUBSCRIBE {c$j}; SUNSUBSCRIBE
			PSUBSCRIBE {c$j*}; PUNSUBSCRIBE
			SUBSCRIBE {c$j}; RESET
			PUBSUB NUMSUB {c$j}; PUBSUB SHARDNUMSUB {c$j}
			EVAL return(1) $n {k$j} {a$j}; EVAL_RO return(ARGV) 0 {a$j}
			EVAL for\si=1,$n\sdo\sredis.call('hset','k',i,i)end 0; DEL k
			SCRIPT EXISTS {` + sha + `}
			COMMAND GETKEYS MSET {k$j v}; COMMAND GETKEYSANDFLAGS DEL {k$j}
			COMMAND INFO {get}; COMMAND DOCS {get}
			CONFIG GET {maxmemory}; INFO {cpu}`,
	}, {
		name: "prefixes", size: 1000,
		linear: `
			CLIENT TRACKING ON BCAST {PREFIX p$j:}; CLIENT TRACKINGINFO; CLIENT TRACKING OFF`,
	}, {
		name: "tracked keys", setup: "HELLO 3; CLIENT TRACKING ON; MGET {k$j}",
		constant: `
			GET k1; SET k1 v
			CLIENT GETREDIR; CLIENT INFO`,
	}, {
		name: "watched keys", setup: "WATCH {k$j}", size: 1000,
		constant: `
			WATCH k$h; SET k1 v`,
	}, {
		name: "own subscriptions", setup: "HELLO 3; SUBSCRIBE {c$j}; SSUBSCRIBE {c$j}",
		constant: `
			SUBSCRIBE new; UNSUBSCRIBE new; SSUBSCRIBE new; SUNSUBSCRIBE new
			PUBLISH c1 m; SPUBLISH c1 m; PUBSUB NUMSUB c1`,
		linear: `
			PUBSUB CHANNELS; PUBSUB SHARDCHANNELS c*`,
	}, {
		name: "patterns", setup: "HELLO 3; PSUBSCRIBE {c$j:*}",
		constant: `
			PSUBSCRIBE new*; PUNSUBSCRIBE new*
			PUBSUB NUMPAT; SPUBLISH c m`,
		linear: `
			PUBLISH c1:x m`,
	}, {
		name: "subscribers", clients: "SUBSCRIBE all c$j", size: 200,
		constant: `
			SUBSCRIBE all; UNSUBSCRIBE all
			PUBLISH c1 m; PUBSUB NUMSUB all`,
		linear: `
			PUBLISH all m`,
	}, {
		name: "clients", clients: "PING", size: 200,
		constant: `
			PING; ECHO x; HELLO 2; CLIENT ID; CLIENT INFO
			CLIENT UNBLOCK 2; CLIENT LIST ID 2
			CLIENT PAUSE 0 WRITE; CLIENT UNPAUSE`,
		linear: `
			CLIENT LIST; CLIENT KILL LADDR 127.0.0.1:1; INFO clients`,
	}, {
		name: "watchers", clients: "WATCH k k$j", size: 200,
		constant: `
			WATCH k; UNWATCH
			WATCH k; MULTI; EXEC
			SET k1 v
			SET k v`,
	}, {
		name: "trackers", clients: "HELLO 3; CLIENT TRACKING ON BCAST PREFIX p$j:", size: 200,
		constant: `
			SET k v
			CLIENT TRACKING ON BCAST PREFIX q; CLIENT TRACKING OFF`,
		linear: `
			SET p1:k v`,
	}, {
		name: "clients blocked on other keys", clients: "BLPOP k$j 0", size: 200,
		constant: `
			RPUSH other v; LPOP other
			MULTI; RPUSH k1 v; LPOP k1; EXEC`,
		linear: `
			{RPUSH k$j v;}
			SWAPDB 0 1; SWAPDB 0 1`,
	}, {
		name: "clients blocked on one list", clients: "BLPOP k own$j 0", size: 200,
		constant: `
			MULTI; RPUSH k v; LPOP k; EXEC`,
		linear: `
			{RPUSH k v;}
			RPUSH k {v}`,
	}, {
		name: "clients that move from one list", clients: "BLMOVE k own$j LEFT LEFT 0", size: 200,
		constant: `
			MULTI; RPUSH k v; LPOP k; EXEC`,
		linear: `
			{RPUSH k v;}`,
	}, {
		name: "clients blocked on one sorted set", clients: "BZPOPMIN k 0", size: 200,
		linear: `
			{ZADD k 1 m$j;}`,
	}, {
		name: "clients blocked on one stream", clients: "XREADGROUP GROUP g c$j BLOCK 0 NOACK STREAMS k >", size: 200,
		setup: "XGROUP CREATE k g $ MKSTREAM",
		linear: `
			XADD k MAXLEN 10 * f v`,
	}, {
		name: "scripts", setup: "SCRIPT LOAD return(1); {SCRIPT LOAD return($j+1);}", size: 1000,
		constant: `
			EVALSHA ` + sha + ` 0; EVALSHA_RO ` + sha + ` 0; EVAL return(1) 0
			SCRIPT LOAD return(1)`,
		linear: `
			{SCRIPT LOAD return($j+1);} SCRIPT FLUSH`,
	}, {
		name: "libraries", setup: "{FUNCTION LOAD " + library + ";}", size: 50,
		constant: `
			FCALL f1 0`,
		// FUNCTION LOAD and DELETE are O(1) in Redis. Here they rebuild an immutable table, which FCALL reads
		// without a lock.
		linear: `
			FUNCTION LIST; FUNCTION STATS; FUNCTION DUMP
			FUNCTION LOAD ` + another + `; FUNCTION DELETE new`,
		quadratic: `
			FUNCTION FLUSH; {FUNCTION LOAD ` + library + `;}`,
	}}
}

// withoutDimension returns the commands that have no case, by the reason for that.
func withoutDimension() map[string]string {
	return map[string]string{
		"reads or sets a fixed number of fields": `quit auth time lastsave role asking readonly readwrite
			client|getname client|setname client|setinfo client|no-evict client|no-touch client|reply client|caching
			config|resetstat script|kill script|debug function|kill replconf
			client|capa acl|whoami acl|genpass monitor slowlog|len`,
		"returns a log of limited length": `slowlog|get slowlog|reset acl|log latency|doctor latency|graph latency|history
			latency|latest latency|reset`,
		"depends on the users and the clients, not on the data": `acl|deluser acl|dryrun acl|getuser acl|list acl|load acl|save
			acl|setuser acl|users`,
		"depends only on the table of commands or settings": `command|count command|list config|set config|rewrite acl|cat latency|histogram`,
		"does a fixed amount of work":                       `pfselftest`,
		"is the work of Go's runtime":                       `memory|purge memory|malloc-stats`,
		"shares its code with a command that has a case":    `fcall_ro function|restore restore-asking`,
		"takes the time of a disk or of another server": `save bgsave bgrewriteaof shutdown wait waitaof replicaof
			slaveof psync sync failover migrate`,
		"exists only in the small clusters of package redistest": `cluster|slots cluster|shards cluster|nodes cluster|info
			cluster|myid cluster|myshardid cluster|links cluster|replicas cluster|slaves cluster|count-failure-reports
			cluster|keyslot cluster|countkeysinslot cluster|getkeysinslot cluster|addslots cluster|addslotsrange
			cluster|bumpepoch cluster|delslots cluster|delslotsrange cluster|failover cluster|flushslots cluster|forget
			cluster|meet cluster|replicate cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot`,
	}
}
