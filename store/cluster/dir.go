package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/residedb/reside/internal/persist/filetype"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/store/cluster/internal/disk"
	"github.com/residedb/reside/store/cluster/internal/rpc"
)

// openDir opens the node's directory, and makes its path absolute.
func (n *Node) openDir(ctx context.Context) (*disk.Dir, disk.Contents, error) {
	path, err := filepath.Abs(n.opts.Dir)
	if err != nil {
		return nil, disk.Contents{}, err
	}
	n.opts.Dir = path
	if err := n.rejectRedisFiles(); err != nil {
		return nil, disk.Contents{}, err
	}
	dir, err := vfs.OS(path)
	if err != nil {
		return nil, disk.Contents{}, err
	}
	n.purger.dir = dir
	return disk.Open(ctx, dir, disk.Options{OnData: n.purger.observe})
}

// rejectRedisFiles returns an error if a new node would start empty beside the data files of Redis.
func (n *Node) rejectRedisFiles() error {
	isNew := vfs.RejectNodeDir(n.opts.Dir) == nil
	if !isNew || n.opts.InitialBackup != nil {
		return nil
	}
	if names := filetype.RedisFiles(n.opts.Dir); len(names) > 0 {
		return fmt.Errorf(`%w: a new node would start empty beside Redis's data in %q; make a backup of it with `+
			`"reside convert" and set Options.InitialBackup, or use another directory`, fs.ErrExist, names[0])
	}
	return nil
}

// closeDir closes the directory. The node's tasks must have ended.
func (n *Node) closeDir() {
	if n.core != nil { // nil if Open failed to load the node
		n.core.StoreCommits()
	}
	if err := n.dir.Close(); err != nil {
		n.closeErr = fmt.Errorf("cluster: cannot close directory %s: %w", n.opts.Dir, err)
		n.front.Log().Emit("close", slog.LevelError, "cannot close the directory", "error", err.Error())
	}
}

// watchDir stops an idle node if its files are removed or replaced. A node that writes finds out at its next sync.
func (n *Node) watchDir() {
	for {
		select {
		case <-time.After(n.opts.Timeout):
		case <-n.Done():
			return
		}
		if err := n.dir.Check(); err != nil {
			n.core.Fail(fmt.Errorf("cluster: cannot use directory %s: %w", n.opts.Dir, err))
		}
	}
}

// checkNotCloned returns an error if a peer has this node's ID, because one of their directories is a copy of the
// other. The two would cast the same vote twice.
func (n *Node) checkNotCloned(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, n.opts.Timeout)
	defer cancel()
	addrs, _ := n.network.Seeds()
	id := n.core.ID().String()
	errs := make([]error, len(addrs))
	var probes sync.WaitGroup
	for i, addr := range addrs {
		probes.Go(n.front.Contained("probing a peer", func() {
			s, _ := rpc.Get[Status](ctx, n.network.client(), addr, rpc.Status)
			for _, peer := range s.Nodes {
				if s.Self == id && peer.ID == id && peer.Addr != n.opts.Addr {
					errs[i] = fmt.Errorf("cluster: node %s is already running at %s, so %s is a copy of its directory; "+
						"give a new node an empty directory", id, peer.Addr, n.opts.Dir)
				}
			}
		}))
	}
	probes.Wait()
	return errors.Join(errs...)
}
