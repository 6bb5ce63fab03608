package bench

import (
	"bytes"
	"cmp"
	"crypto/sha1"
	"encoding/csv"
	"encoding/hex"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// serverRun is one run of redis-benchmark: 50 clients on loopback.
type serverRun struct {
	pipeline int // pipeline depth
	requests int
}

// request is a kind of request on which the servers are compared.
type request struct {
	name        string
	command     string            // empty for redis-benchmark's built-in test of that name
	before      func() [][]string // returns setup commands, which are not measured
	keyRange    int               // upper bound of the random numbers; 0 means the number of requests
	divisor     int               // divides the run's request count; 0 means 1
	subscribers int               // number of clients subscribed to the channel
	hot         bool              // the built-in test runs without -r, so that all requests use the same key and member
	needs       string            // name of an earlier request that creates the data
}

// publish is the command of the PUBLISH tests.
const publish = "PUBLISH channel 0123456789abcdef"

// random is the placeholder that redis-benchmark replaces with a random 12-digit number.
const random = "__rand_int__"

// Sizes of the data that the requests operate on.
const (
	serverKeys = 100_000
	listLength = 1000
	geoMembers = 100_000
)

// Names of the requests with large replies.
const (
	listRange   = "LRANGE of 100"
	wholeHash   = "HGETALL of 100"
	sortedRange = "ZRANGE of 100 with scores"
	manyStrings = "MGET of 100"
	largeString = "GET of 10 KB"
)

// requests returns all request kinds. The order matters: RPOP consumes the elements of LPUSH, XREADGROUP reads the
// entries of XADD, and XACK acknowledges them.
func requests() []request {
	builtIn := []request{
		{name: "SET"}, {name: "GET", needs: "SET"}, {name: "INCR"}, {name: "LPUSH"}, {name: "RPOP", needs: "LPUSH"},
		{name: "SADD"}, {name: "HSET"}, {name: "ZADD"},
	}
	return slices.Concat(builtIn, withHotKey(builtIn), []request{
		{name: "MSET"},
		{name: listRange, command: "LRANGE mylist 0 99", before: fillList, divisor: 5},
		{name: wholeHash, command: "HGETALL fields", before: fillHundreds, divisor: 10},
		{name: sortedRange, command: "ZRANGE scores 0 99 WITHSCORES", before: fillHundreds, divisor: 10},
		{name: manyStrings, command: "MGET " + strings.Join(hundredNames(), " "), before: fillHundreds, divisor: 10},
		{name: largeString, command: "GET large", before: fillLarge, divisor: 5},
		{name: "XADD", command: "XADD stream 0-* temperature " + random},
		{name: "XREADGROUP", command: "XREADGROUP GROUP group worker COUNT 1 STREAMS stream >", needs: "XADD",
			before: func() [][]string { return [][]string{strings.Fields("XGROUP CREATE stream group 0")} }},
		{name: "XACK", command: "XACK stream group 0-" + random, needs: "XREADGROUP"},
		{name: "SETBIT", command: "SETBIT flags 1000000 1"},
		{name: "BITCOUNT, 1 MB", command: "BITCOUNT megabyte", divisor: 50,
			before: func() [][]string { return [][]string{strings.Fields("SETBIT megabyte 8388607 1")} }},
		{name: "PFADD", command: "PFADD visitors " + random},
		{name: "PUBLISH to 1", command: publish, subscribers: 1},
		{name: "PUBLISH to 100", command: publish, subscribers: 100, divisor: 10},
		scripted("script: GET", 0, "return redis.call('GET', KEYS[1])"),
		scripted(lockScript, 0, `if redis.call('GET', KEYS[1]) == 'token' then return redis.call('DEL', KEYS[1]) end
return redis.call('SET', KEYS[1], 'token', 'PX', 30000)`),
		scripted(slidingWindowScript, 0, `local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now - 1000000)
if redis.call('ZCARD', KEYS[1]) >= 100 then return 0 end
redis.call('ZADD', KEYS[1], now, ARGV[1])
redis.call('PEXPIRE', KEYS[1], 1000)
return 1`),
		scripted("script: 100,000 additions", 1000, "local n = 0 for i = 1, 100000 do n = n + i end return n"),
		{name: "GEOSEARCH, 10 found", command: "GEOSEARCH places FROMMEMBER " + random + " BYRADIUS 5 km", before: fillGeo, keyRange: geoMembers},
	})
}

// hotKey is the suffix of the names of the requests that withHotKey returns.
const hotKey = ", hot key"

// withHotKey returns the built-in tests as redis-benchmark runs them by default. Each first deletes the collections
// that the tests with random members have filled.
func withHotKey(builtIn []request) (all []request) {
	for _, q := range builtIn {
		q.name += hotKey
		q.hot = true
		q.before = func() [][]string { return [][]string{strings.Fields("DEL myset myhash myzset")} }
		if q.needs != "" {
			q.needs += hotKey
		}
		all = append(all, q)
	}
	return all
}

// selectRequests returns the requests whose names match only, and the requests that create their data. It omits the
// hot key tests if the pipeline depth is 1, because system calls then dominate the time for any key.
func selectRequests(only *regexp.Regexp, pipeline int) (selected []request) {
	needed := map[string]bool{}
	for _, q := range slices.Backward(requests()) {
		if (selects(only, q.name) || needed[q.name]) && (pipeline > 1 || !q.hot) {
			selected = append(selected, q)
			needed[q.needs] = true
		}
	}
	slices.Reverse(selected)
	return selected
}

// args returns the redis-benchmark arguments that select the request and its keys, for a run of n requests.
func (q request) args(n int) []string {
	switch {
	case q.command != "":
		return append([]string{"-r", strconv.Itoa(cmp.Or(q.keyRange, n))}, strings.Fields(q.command)...)
	case q.hot:
		return []string{"-t", strings.ToLower(strings.TrimSuffix(q.name, hotKey))}
	}
	return []string{"-r", strconv.Itoa(serverKeys), "-t", strings.ToLower(q.name)}
}

// scripted returns a benchmark request that runs the Lua script source with EVALSHA on a random key. Each script
// has its own set of keys. The parameter share is a divisor that shortens the test: a run sends 1/share of the
// usual number of requests.
func scripted(name string, share int, source string) request {
	sum := sha1.Sum([]byte(source))
	digest := hex.EncodeToString(sum[:])
	return request{
		name:     name,
		divisor:  share,
		command:  "EVALSHA " + digest + " 1 " + digest[:4] + random + " " + random,
		keyRange: serverKeys,
		before:   func() [][]string { return [][]string{{"SCRIPT", "LOAD", source}} },
	}
}

// fillList returns the commands that create the list for LRANGE. By default redis-benchmark would push one
// element per request, which takes longer than the test itself.
func fillList() [][]string {
	push := []string{"RPUSH", "mylist"}
	for range listLength {
		push = append(push, "VXK")
	}
	return [][]string{{"DEL", "mylist"}, push}
}

// hundredNames returns the keys, fields and members of fillHundreds.
func hundredNames() (names []string) {
	for i := range replyElements {
		names = append(names, fmt.Sprintf("member:%09d", i))
	}
	return names
}

// fillHundreds returns the commands that create 100 strings, and a hash and a sorted set of that size.
func fillHundreds() (all [][]string) {
	const value = "0123456789abcdef"
	for i, name := range hundredNames() {
		score := strconv.FormatFloat(1.5*float64(i), 'f', -1, 64)
		all = append(all, []string{"SET", name, value})
		all = append(all, []string{"HSET", "fields", name, value})
		all = append(all, []string{"ZADD", "scores", score, name})
	}
	return all
}

// fillLarge returns the command that creates a string of 10 KB.
func fillLarge() [][]string { return [][]string{{"SET", "large", strings.Repeat("x", 10_000)}} }

// fillGeo returns GEOADD commands that scatter members over 1100 by 800 km, so that a 5 km radius contains about
// ten.
func fillGeo() (all [][]string) {
	const batch = 1000
	r := rand.New(rand.NewPCG(1, 2))
	degrees := func(from float64) string { return strconv.FormatFloat(from+10*r.Float64(), 'f', 6, 64) }
	for i := range geoMembers {
		if i%batch == 0 {
			all = append(all, []string{"GEOADD", "places"})
		}
		add := &all[len(all)-1]
		*add = append(*add, degrees(0), degrees(42), fmt.Sprintf("%012d", i))
	}
	return all
}

// measure runs request q against server s. It returns requests per second and the server's CPU seconds per request.
func (r serverRun) measure(s server, q request) (speed, spent float64, err error) {
	if q.before != nil {
		if err := s.do(q.before()...); err != nil {
			return 0, 0, err
		}
	}
	leave, err := subscribe(s.port, q.subscribers)
	defer leave()
	if err != nil {
		return 0, 0, err
	}
	r.requests /= max(q.divisor, 1)
	before := s.cpuTime()
	speed, err = r.benchmark(s.port, q.args(r.requests)...)
	return speed, (s.cpuTime() - before).Seconds() / float64(r.requests), err
}

// subscribe connects the given number of subscribers, which discard all messages. The returned function disconnects
// them.
func subscribe(port, clients int) (leave func(), err error) {
	var conns []net.Conn
	leave = func() {
		for _, c := range conns {
			_ = c.Close()
		}
	}
	for range clients {
		c, err := net.Dial("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
		if err != nil {
			return leave, err
		}
		conns = append(conns, c)
		if _, err = io.WriteString(c, "*2\r\n$9\r\nSUBSCRIBE\r\n$7\r\nchannel\r\n"); err == nil {
			_, err = c.Read(make([]byte, 100)) // wait for the confirmation
		}
		if err != nil {
			return leave, err
		}
		go func() { _, _ = io.Copy(io.Discard, c) }()
	}
	return leave, nil
}

// benchmark runs one redis-benchmark test and returns requests per second.
func (r serverRun) benchmark(port int, args ...string) (float64, error) {
	var complaints bytes.Buffer
	args = append([]string{"-p", strconv.Itoa(port), "-c", "50", "-n", strconv.Itoa(r.requests),
		"-P", strconv.Itoa(r.pipeline), "--csv"}, args...)
	cmd := exec.Command("redis-benchmark", args...)
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		return 0, fmt.Errorf("%w: %s", err, complaints.String())
	}
	rate, err := requestRate(string(out))
	return min(rate, 1000*float64(r.requests)), err // redis-benchmark counts whole milliseconds and prints "inf" for zero
}

// requestRate returns the requests per second in redis-benchmark's CSV output for one test.
func requestRate(text string) (float64, error) {
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil {
		return 0, err
	}
	if len(rows) != 2 {
		return 0, fmt.Errorf("bench: redis-benchmark reported %d tests, want 1: %q", len(rows)-1, text)
	}
	return strconv.ParseFloat(rows[1][1], 64)
}
