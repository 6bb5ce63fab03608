package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/persist/snapshot"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/backup"
	"github.com/residedb/reside/store/cluster/internal/rpc"
	"github.com/residedb/reside/store/cluster/internal/transport"
	"github.com/residedb/reside/store/remote"
)

// A session is the connection of an administrative command to a node.
type session struct {
	rpc.Client
	status cluster.Status // from before the command
	arg    string
}

// admin defines a command that works on a running node.
func (a *app) admin(syntax, usage string, action func(context.Context, *session) error, flags ...cli.Flag) *cli.Command {
	return a.command(syntax, usage, func(ctx context.Context, arg string) (err error) {
		t := transport.New(transport.Config{Secret: a.secret, ServerTLS: a.tls, Timeout: 3 * time.Second})
		defer t.Close()

		s := &session{Client: rpc.Client{Transport: t}, arg: arg}
		s.status, err = rpc.Get[cluster.Status](ctx, rpc.Client{Transport: t, Idle: time.Minute}, a.addr, rpc.Status)
		if err != nil {
			return fmt.Errorf("cannot connect to the node at %s: %w", a.addr, explain(err))
		}
		return action(ctx, s)
	}, flags...)
}

// explain replaces the remedies that are meant for nodes.
func explain(err error) error {
	switch {
	case errors.Is(err, transport.ErrSecret):
		return errors.New("wrong secret; check $" + secretEnv + " or --secret-file")
	case errors.Is(err, transport.ErrTLS):
		return errors.New("only one side uses TLS; pass --tls if the node does")
	}
	return err
}

// requestError adds the operation and the node's address to the error of a request.
func (a *app) requestError(operation string, err error) error {
	return fmt.Errorf("%s failed on the node at %s: %s", operation, a.addr, strings.TrimPrefix(err.Error(), "cluster: "))
}

func (a *app) leave() *cli.Command {
	return a.admin("leave", "move a node's copies to other nodes, so that it can be removed", func(ctx context.Context, s *session) error {
		if err := s.Call(ctx, a.addr, rpc.Leave, nil, io.Discard); err != nil {
			if ctx.Err() != nil {
				return errors.New("interrupted; the node remains a member, although some of its copies may have moved")
			}
			return a.requestError("leave", err)
		}
		a.Notef("Node %s has no copies left. You can stop it now.", s.status.Self)
		return nil
	})
}

type keyCount struct{ Keys int64 }

func (k keyCount) String() string { return fmt.Sprint(k.Keys, " keys") }

type backupResult struct {
	keyCount
	Stale []int `json:",omitempty"` // the shards that may lack acknowledged writes
}

func (a *app) backup() *cli.Command {
	var allowStale, quarantined bool
	return a.admin("backup FILE", "save all shards to a file", func(ctx context.Context, session *session) error {
		switch ext := strings.ToLower(filepath.Ext(file.TrimCompressionExt(session.arg))); ext {
		case ".rdb", ".json", ".jsonl", ".ndjson":
			return console.Usagef("cannot back up to %s: backups are in Reside's format; "+
				"write a .backup file, and use reside convert to create a %s file from it", session.arg, ext)
		}

		service := rpc.Backup
		switch {
		case allowStale && quarantined:
			return console.UsageError("--allow-stale and --quarantined cannot be combined")
		case allowStale:
			service = rpc.BackupStale
		case quarantined:
			service = rpc.BackupQuarantined
		}

		result, err := a.saveBackup(ctx, session, service)
		if err != nil && ctx.Err() != nil {
			return errors.New("interrupted; no backup was written")
		}
		if err != nil {
			return err
		}

		for _, shard := range result.Stale {
			a.Notef("warning: shard %d was saved from a copy that may lack acknowledged writes", shard)
		}
		for _, problem := range session.status.Problems {
			a.Notef("warning: %s", problem)
		}
		if session.arg == "-" {
			return nil
		}
		return a.Print(result)
	}, &cli.BoolFlag{
		Name:        "allow-stale",
		Usage:       "save a shard that has no leader from its best reachable copy",
		Destination: &allowStale,
	}, &cli.BoolFlag{
		Name:        "quarantined",
		Usage:       "save this node's diverged copies instead of their leaders' data",
		Destination: &quarantined,
	})
}

// saveBackup requests a backup, and verifies it while it writes the file.
func (a *app) saveBackup(ctx context.Context, session *session, service transport.Service) (result backupResult, err error) {
	session.Idle = 2 * time.Minute
	response, err := session.Open(ctx, a.addr, service, nil)
	if err != nil {
		return result, a.requestError("backup", err)
	}
	defer func() { _ = response.Close() }()

	in := bufio.NewReader(response)
	if _, err := in.Peek(1); err != nil {
		return result, a.requestError("backup", err)
	}
	if service != rpc.Backup {
		line, err := in.ReadSlice('\n')
		if err = cmp.Or(err, json.Unmarshal(line, &result.Stale)); err != nil {
			return result, a.requestError("backup", err)
		}
	}

	err = file.Save(session.arg, a.Console, func(w io.Writer) error {
		report, err := snapshot.Verify(ctx, io.TeeReader(in, w), snapshot.Options{Name: "the backup"})
		result.Keys = report.About.Keys
		return err
	})
	return result, err
}

func (a *app) restore() *cli.Command {
	var flush bool
	return a.admin("restore FILE", "write a backup to an empty cluster", func(ctx context.Context, s *session) (err error) {
		in, err := file.OpenMetered(s.arg, a.Console)
		if err != nil {
			return err
		}
		head, _ := in.Peek(len("VALKEY"))
		isCompressedRDB := strings.HasPrefix(string(head), "VCS\x01")
		if strings.HasPrefix(string(head), "REDIS") || string(head) == "VALKEY" || isCompressedRDB {
			_ = in.Close()
			return fmt.Errorf("cannot restore %s: it is an RDB file; use reside convert to create a backup from it", s.arg)
		}

		dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return s.Dial(ctx, addr, rpc.Commands) }
		dst := remote.New(remote.Options{
			Addresses: []string{a.addr}, Dial: dial, Timeout: time.Minute, Logger: asynclog.PanicsOnly,
		})
		keys, err := backup.Restore(ctx, dst, in, flush)
		if errors.Is(err, backup.ErrNotEmpty) {
			err = errors.New("the cluster is not empty; pass --flush to delete its keys and function libraries")
		}
		if err = errors.Join(err, dst.Close(), in.Close()); err != nil {
			return fmt.Errorf("cannot restore %s: %w", s.arg, err)
		}
		return a.Print(keyCount{keys})
	}, &cli.BoolFlag{
		Name:        "flush",
		Usage:       "delete all keys and function libraries once the backup is verified",
		Destination: &flush,
	})
}

type recovery struct{ Shards []cluster.RecoveredShard }

func (r recovery) String() string {
	if len(r.Shards) == 0 {
		return "No shard has lost its majority. Nothing was changed."
	}
	lines := make([]string, len(r.Shards))
	for i, s := range r.Shards {
		lines[i] = fmt.Sprintf("Shard %d was recovered from node %s.", s.Shard, s.From)
		if s.From == "" {
			lines[i] = fmt.Sprintf("Shard %d had no reachable copy, and is now empty.", s.Shard)
		}
		if s.Discarded > 0 {
			lines[i] = fmt.Sprintf("Shard %d continues from node %s. Quarantined copies discarded: %d.",
				s.Shard, s.From, s.Discarded)
		}
	}
	return strings.Join(lines, "\n")
}

func (a *app) recover() *cli.Command {
	var accepted bool
	const usage = "restart the shards that have lost their majority for good, and end quarantines"
	return a.admin("recover", usage, func(ctx context.Context, s *session) error {
		if !accepted {
			for _, problem := range s.status.Problems {
				a.Notef("problem: %s", problem)
			}
			return console.UsageError("recovery discards the writes that only missing or quarantined copies have; " +
				"start all nodes that still have data, and then pass --accept-data-loss")
		}
		shards, err := rpc.Get[[]cluster.RecoveredShard](ctx, s.Client, a.addr, rpc.Recover)
		if err != nil {
			return a.requestError("recover", err)
		}
		return a.Print(recovery{shards})
	}, &cli.BoolFlag{Name: "accept-data-loss", Destination: &accepted,
		Usage: "confirm that missing nodes will not return, and that diverged copies may be deleted"})
}
