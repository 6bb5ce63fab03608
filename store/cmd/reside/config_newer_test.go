//go:build unix

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/redisconf"
	"github.com/residedb/reside/internal/test/oracle"
)

// TestServeAcceptsEveryParamOfNewerServers writes the default of each parameter of a real server to a file.
func TestServeAcceptsEveryParamOfNewerServers(t *testing.T) {
	for _, name := range []string{
		"redis-8.0", "redis-8.6", "redis-8.8", "redis-8.10", "redis-8.12", "valkey-8.1", "valkey-9.1", "valkey-9.2",
	} {
		t.Run(name, func(t *testing.T) {
			c, err := oracle.Dial(oracle.StartOther(t, name), 2)
			require.NoError(t, err)
			defer c.Close()
			all, err := c.Do("CONFIG", "GET", "*")
			require.NoError(t, err)
			var text strings.Builder
			for pair := range slices.Chunk(all.Elems, 2) {
				fmt.Fprintln(&text, pair[0].Text, redisconf.Quote(pair[1].Text))
			}
			sh := newShell(t)
			sh.write("redis.conf", text.String())
			sh.ok("serve redis.conf --dry-run")
		})
	}
}

// TestServeAcceptsDirectivesOfCurrentServers needs neither Redis 8.12 nor Valkey 9.2.
func TestServeAcceptsDirectivesOfCurrentServers(t *testing.T) {
	sh := newShell(t)
	sh.write("redis.conf", `
		backupdirname "backupdir"
		backup-sealed-ttl 0
		off-cpu-tracking yes
		hash-min-template-entries 4
		hash-rdb-load-template-disassembly-threshold 0
		bitmap-default-roaring yes
		preload-file ""
		repl-compression no
		repl-throttling-enabled no
		rdbcompression lz4
		rename-command BACKUP ""
		user ada on nopass +@all -@pathhash
		user default on nopass ~* +@all
	`)
	sh.ok("serve redis.conf --dry-run")
}

// TestServeAcceptsFilesOfRedis8 checks the redis.conf that is installed with a real server, before and after that
// server has rewritten it.
func TestServeAcceptsFilesOfRedis8(t *testing.T) {
	for _, name := range []string{"redis-8.6", "redis-8.8", "redis-8.10", "redis-8.12"} {
		t.Run(name, func(t *testing.T) {
			link := oracle.OtherPath(t, name)
			if link == "" {
				t.Skip(name + " is not installed: run .ci/servers to fetch it")
			}
			program, err := filepath.EvalSymlinks(link)
			require.NoError(t, err)
			stock, err := os.ReadFile(filepath.Join(program, "../../etc/redis.conf"))
			require.NoError(t, err)
			sh := newShell(t)
			paths := regexp.MustCompile(`(?m)^(dir|pidfile) .*`) // they are inside the installation
			sh.write("redis.conf", paths.ReplaceAllString(string(stock), ""))
			sh.ok("serve redis.conf --dry-run")

			redis := oracle.NodeAt(t, oracle.StartOtherWithFile(t, name, sh.path("redis.conf")))
			redis.Must("CONFIG SET maxmemory-policy volatile-lrm notify-keyspace-events Eoc lookahead 4")
			if name != "redis-8.6" {
				redis.Must("CONFIG SET notify-keyspace-events ahSTIV slowlog-entry-max-argc 5")
				redis.Must("ACL SETUSER ada +@all -@array")
			}
			redis.Must("CONFIG REWRITE")
			require.Contains(t, sh.read("redis.conf"), "\nlookahead 4\n")
			sh.ok("serve redis.conf --dry-run")
		})
	}
}
