package bench

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/test/oracle"
)

// redisProcess is a redis-server process with its data directory.
type redisProcess struct {
	dir  string
	port int
	cmd  *exec.Cmd
}

// startRedisIn starts a redis-server in dir and waits until it has loaded its data. If logged is true, the server
// writes an AOF, with appendfsync no.
func startRedisIn(dir string, port int, logged bool) *redisProcess {
	return startRedisSynced(dir, port, logged, "no")
}

func startRedisSynced(dir string, port int, logged bool, synced string) *redisProcess {
	log, err := os.OpenFile(filepath.Join(dir, "server.log"), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o640)
	check(err)
	cmd := exec.Command("redis-server", "--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--save", "", "--dir", dir,
		"--appendonly", map[bool]string{true: "yes", false: "no"}[logged], "--appendfsync", synced)
	if !rewritesLog(synced) {
		cmd.Args = append(cmd.Args, "--auto-aof-rewrite-percentage", "0")
	}
	cmd.Stdout = log
	check(cmd.Start())
	check(log.Close())
	r := &redisProcess{dir, port, cmd}
	for r.do("PING").Text != "PONG" {
		time.Sleep(time.Millisecond)
	}
	return r
}

// do runs one command. It returns the zero Value if the server is not listening yet.
func (r *redisProcess) do(words ...string) (v oracle.Value) {
	c, err := oracle.Dial(fmt.Sprint("127.0.0.1:", r.port), 2)
	if err != nil {
		return v
	}
	defer c.Close()
	v, _ = c.Do(words...)
	return v
}

func (r *redisProcess) stop() {
	_ = r.cmd.Process.Kill()
	_ = r.cmd.Wait()
}

// loadTime returns the load time that redis-server logged, in milliseconds.
func (r *redisProcess) loadTime() float64 {
	log, err := os.ReadFile(filepath.Join(r.dir, "server.log"))
	check(err)
	all := loadedLine.FindAllSubmatch(log, -1)
	if all == nil {
		panic("bench: no load time found in the redis-server log")
	}
	total := 0.0
	for _, m := range all { // each AOF file is logged separately
		seconds, err := strconv.ParseFloat(string(m[1]), 64)
		check(err)
		total += seconds
	}
	return total * 1000
}

var loadedLine = regexp.MustCompile(`DB loaded from .*: ([0-9.]+) seconds`)

// fill stores all keys of the data set k in the redis-server.
func (r *redisProcess) fill(k durableData) {
	c, err := dialRedis(fmt.Sprint("127.0.0.1:", r.port))
	check(err)
	for i := range k.count {
		c.send("SET", k.keys.at(i), k.value(i))
	}
	c.memory() // waits for the commands to finish
	check(c.Close())
}

// measureRedis runs the persistence measurements once on redis-server.
func (k durableData) measureRedis(dir string, port int) (all []sample) {
	add := func(work string, v float64, unit string) {
		all = append(all, durableSample(work, k.count, redisPeer, v, unit))
	}
	dir = emptyDir(dir, redisPeer)
	process := startRedisIn(dir, port, false)
	process.fill(k)
	save := ms(func() { process.do("SAVE") })
	add("save", save, "ms")
	add("write an RDB file", save, "ms")
	add("snapshot", float64(sizeOf(dir, "dump.rdb"))/1e6, "MB")
	process.stop()
	process = startRedisIn(dir, port, false)
	add(loadWork, process.loadTime(), "ms")
	add("read an RDB file", process.loadTime(), "ms")
	process.stop()

	dir = emptyDir(dir, "log")
	process = startRedisIn(dir, port, true)
	process.fill(k)
	time.Sleep(100 * time.Millisecond) // let the server's cron flush the AOF buffer
	process.stop()
	process = startRedisIn(dir, port, true)
	add(recoverWork, process.loadTime(), "ms")
	add("rewrite the log", ms(func() {
		process.do("BGREWRITEAOF")
		for process.rewriting() {
			time.Sleep(time.Millisecond)
		}
	}), "ms")
	process.stop()
	return all
}

var rewritingLine = regexp.MustCompile(`aof_rewrite_(in_progress|scheduled):1`)

func (r *redisProcess) rewriting() bool {
	return rewritingLine.MatchString(r.do("INFO", "persistence").Text)
}
