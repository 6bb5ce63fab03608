// Package oracle runs test scripts against any RESP server, so that Reside can be compared with a real redis-server
// (the oracle). It also starts real servers, clusters and proxies for tests.
//
// A script lists commands and their expected replies:
//
//	# a comment
//	=== name of the case
//	> SET k "a\r\nb" EX 10
//	+OK
//	> HGETALL h
//	["f" "v"]
//	3 {"f" "v"}
//
// Each case starts with new connections and an empty server (FLUSHALL). A command is split into arguments as in
// redis-cli. The next line is the expected reply. If the RESP3 reply differs, it follows on a second line with the
// prefix "3 ". Replies use this notation:
//
//	+OK  -ERR text  :12  "bulk\r\n"  nil  nil[] (null array)  ["a" :1]
//	{"k" :1} (map)  ~["a"] (set)  ,1.5 (double)  #t  (123 (big number)  =txt:"..."  >["push"]
//
// Prefixes other than > select the connection or change how the reply is compared:
//
//	>~ SMEMBERS s      the order of the elements does not matter
//	>? PTTL k          the next line is /a regular expression/ over the notation
//	@2> BLPOP k 0      send on connection 2, and wait until it is blocked
//	@2! SET k v        send on connection 2; the next line is the reply
//	@2~ SMEMBERS s     like @2!, in any order
//	@2? PTTL k         like @2!, with a regular expression
//	@2<                read a pending reply or a push on connection 2; the next line is the reply
//
// Record fills in the expected replies from a real server. Review them before committing:
//
//	go test ./internal/test/oracle -run TestRecord -record ../../command/testdata/list.script
package oracle
