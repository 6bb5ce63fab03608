package cluster

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable/decompress"
	"github.com/residedb/reside/persist/snapshot"
	"github.com/residedb/reside/store/cluster/internal/backup"
)

// loadInitialBackup implements node.Config.LoadBackup.
func (n *Node) loadInitialBackup(ctx context.Context, shards []*engine.Engine) error {
	log := n.front.Log()
	file, err := n.opts.InitialBackup(ctx)
	if err != nil {
		return fmt.Errorf("Options.InitialBackup: %w", err)
	}
	if file == nil {
		log.Emit("initial backup", slog.LevelWarn, "there is no backup, so the new cluster starts empty")
		return nil
	}
	defer func() { _ = file.Close() }() // the checksums show whether all of it was read

	plain, err := decompress.Reader(bufio.NewReaderSize(ctxcall.Reader(ctx, file), 64<<10), "the backup")
	if err != nil {
		return err
	}
	in, err := snapshot.NewReader(plain, snapshot.Options{Name: "the backup"})
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()

	about := in.About()
	taken := time.UnixMilli(about.Clock).UTC()
	age := n.front.Clock().Now().Sub(taken)
	if limit := n.opts.MaxBackupAge; limit > 0 && age > limit {
		return fmt.Errorf("it was taken at %s, %v ago, but Options.MaxBackupAge is %v; "+
			"provide a newer backup or raise the limit", taken.Format(time.RFC3339), age.Round(time.Second), limit)
	}

	log.Emit("initial backup", slog.LevelInfo, "loading the backup for a new cluster", "taken", taken, "keys", about.Keys)
	return backup.Split(ctx, in, shards, n.opts.MaxMemory)
}
