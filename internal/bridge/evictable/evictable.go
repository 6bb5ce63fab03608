// Package evictable finds out whether a server can evict the keys of a queue or a table. These keys have no TTL, so
// only an allkeys policy can. Reside's own stores and servers never do.
package evictable

import (
	"context"
	_ "embed" // for the script
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// Accept is the word in the Options.Accept of a queue or a table that allows a server to evict it.
const Accept = "evictable-keys"

//go:embed info.lua
var infoSource []byte

// A Server describes the memory settings of a server. It is zero if the server hides them.
type Server struct {
	MaxMemory int64 // 0 if there is no limit

	policy    string
	unlimited bool // unlike a zero MaxMemory, it is false if INFO omits the limit, as that of Redis Enterprise does
	isReside  bool
	isCluster bool
}

// Err returns an error if s can evict a queue or a table.
func (s Server) Err() error {
	if s.isReside || s.unlimited || !strings.HasPrefix(s.policy, "allkeys-") {
		return nil
	}
	return fmt.Errorf("%w: the server has the maxmemory-policy %.32s, so it can evict this data unnoticed; "+
		"set noeviction or a volatile policy or, if the data may be lost, add %q to Options.Accept",
		store.ErrOptions, s.policy, Accept)
}

// Ask returns the settings of the server that holds key in the remote store of t, in one round trip. eval is EVAL or
// EVAL_RO, whichever the caller's ACL user is sure to have.
func Ask(ctx context.Context, t *command.Target, eval, key string) (Server, error) {
	client, remote := t.Client()
	k := engine.StringKey(key).In(t.DB)
	v, err := remote.Do(client.WithoutTx(ctx), &command.Request{
		Info:     &command.Info{Name: "info"},
		DB:       k.DB,
		Keys:     []engine.Key{k},
		Commands: [][][]byte{{[]byte(eval), infoSource, []byte("1"), k.B}},
	})
	if bridge.IsRefusal(v, err) {
		return Server{}, nil
	}
	if err != nil {
		return Server{}, err
	}

	var s Server
	for line := range strings.Lines(string(v.Text)) {
		name, value, _ := strings.Cut(strings.TrimRight(line, "\r\n"), ":")
		switch name {
		case "maxmemory":
			s.MaxMemory, _ = strconv.ParseInt(value, 10, 64)
			s.unlimited = value == "0"
		case "maxmemory_policy":
			s.policy = value
		case "reside_no_evict_keys":
			s.isReside = true
		case "cluster_enabled":
			s.isCluster = value == "1"
		}
	}
	return s, nil
}

// maxAge is how long Check trusts a server that cannot evict. Its policy can change, and so can the server of a key.
const maxAge = 10 * time.Second

// Check returns an error if the store of t can evict key, which belongs to a queue. It asks a server again after
// maxAge, or at once if that server has not passed, so that a corrected policy applies to the next call.
func Check(ctx context.Context, t *command.Target, key string) error {
	if t.Remote == nil {
		return nil
	}
	checks := &t.Handles.EvictionChecks
	if time.Since(checks.LastPassed(key)) < maxAge {
		return nil
	}

	server, err := Ask(ctx, t, "EVAL", key)
	if err != nil {
		return err
	}
	if err := server.Err(); err != nil {
		return err
	}
	checks.Pass(key, server.isCluster)
	return nil
}
