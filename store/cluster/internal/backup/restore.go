package backup

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
)

// ErrNotEmpty is returned by Restore for a cluster that has keys.
var ErrNotEmpty = errors.New("the cluster is not empty; flush it first")

var functionLoad = command.Info{Name: "function|load", Flags: command.Write}

// Restore loads a backup into memory, which verifies it, and then writes its keys and function libraries to dst, the
// remote store of an empty cluster. It returns the number of keys.
func Restore(ctx context.Context, dst *store.Store, backup io.Reader) (keys int64, err error) {
	if n, err := dst.Len(ctx); err != nil {
		return 0, err
	} else if n > 0 {
		return 0, ErrNotEmpty
	}
	src := store.New(store.Options{})
	defer func() { err = errors.Join(err, src.Close()) }()
	if err := src.Restore(ctx, backup); err != nil {
		return 0, err
	}
	e := bridge.Engine(src)
	for db := 1; db < e.Databases(); db++ {
		if e.Len(db) > 0 {
			return 0, fmt.Errorf("the backup has keys in database %d, but a cluster has only database 0", db)
		}
	}
	for _, l := range e.Libraries() {
		args := [][]byte{[]byte("function"), []byte("load"), []byte("replace"), l.Source}
		if _, err := bridge.Target(dst).Remote.Do(ctx, &command.Request{Info: &functionLoad, Commands: [][][]byte{args}}); err != nil {
			return 0, fmt.Errorf("function library %q: %w", l.Name, err)
		}
	}
	// Without Cutover, Copy would wait for a moment in which no key expires.
	err = remote.Copy(ctx, dst, src, remote.CopyOptions{Cutover: func(context.Context) error { return nil }})
	return e.Len(0), err
}
