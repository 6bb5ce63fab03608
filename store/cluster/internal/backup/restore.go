package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/store"
)

// ErrNotEmpty is returned by Restore for a cluster that has keys.
var ErrNotEmpty = errors.New("the cluster is not empty; flush it first")

var errTooLarge = errors.New("the backup does not fit in the cluster's memory limit")

func databaseError(db int) error {
	return fmt.Errorf("the backup has keys in database %d, but a cluster has only database 0", db)
}

// Restore loads a backup into memory, which verifies it, and then writes its keys and function libraries to dst, the
// remote store of a cluster. The cluster must be empty unless flush is set, in which case its keys and libraries are
// deleted once the backup is verified. Restore returns the number of keys.
func Restore(ctx context.Context, dst *store.Store, backup io.Reader, flush bool) (keys int64, err error) {
	existing, err := dst.Len(ctx)
	if err != nil {
		return 0, err
	}
	if existing > 0 && !flush {
		return 0, ErrNotEmpty
	}

	r := &restorer{dst: dst, src: store.New(store.Options{Logger: asynclog.PanicsOnly})}
	defer func() { err = errors.Join(err, r.src.Close()) }()
	if err := r.load(ctx, backup); err != nil {
		return 0, err
	}

	steps := []func(context.Context) error{r.copyLibraries, r.copyKeys, r.checkCount}
	if flush {
		steps = slices.Insert(steps, 0, dst.Flush, r.flushLibraries)
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return 0, fmt.Errorf("%w; the cluster may now hold a part of the backup", cmp.Or(ctx.Err(), err))
		}
	}
	return r.stored, nil
}

type restorer struct {
	dst, src *store.Store
	keys     []string
	stored   int64 // the keys in dst at the end
}

func (r *restorer) load(ctx context.Context, backup io.Reader) (err error) {
	if err := r.src.Restore(ctx, backup); err != nil {
		return err
	}

	eng := bridge.Engine(r.src)
	for db := 1; db < eng.Databases(); db++ {
		if eng.Len(db) > 0 {
			return databaseError(db)
		}
	}
	if err := checkLibraries(ctx, eng.Libraries()); err != nil {
		return err
	}
	r.keys, err = r.src.Keys(ctx, "*")
	return err
}

// checkLibraries applies the checks of FUNCTION RESTORE to the function libraries of a backup. Libraries that come from
// different shards may register the same function.
func checkLibraries(ctx context.Context, stored engine.Libraries) error {
	e := engine.New(engine.Options{Databases: 1, Stripes: 1})
	defer e.Close()
	if err := loadLibraries(ctx, e, stored); err != nil {
		return fmt.Errorf("the backup's function libraries cannot be loaded: %w", err)
	}
	return nil
}

func loadLibraries(ctx context.Context, e *engine.Engine, stored engine.Libraries) error {
	registry := scripting.NewRegistry(e)
	var libraries []*scripting.Library
	for _, l := range stored {
		compiled, err := registry.CompileLibrary(l.Source, true)
		if err != nil {
			return err
		}
		libraries = append(libraries, compiled)
	}
	_, err := runner.Run(ctx, e, runner.AllKeys, nil, func(tx *engine.Tx) error {
		return registry.Restore(tx, libraries, scripting.Flush)
	})
	return err
}

// function runs a subcommand of FUNCTION on every shard.
func (r *restorer) function(ctx context.Context, subcommand string, args ...[]byte) error {
	_, err := bridge.Target(r.dst).Remote.Do(ctx, &command.Request{
		Info:     &command.Info{Name: "function|" + subcommand, Flags: command.Write},
		Commands: [][][]byte{append([][]byte{[]byte("function"), []byte(subcommand)}, args...)},
	})
	return err
}

func (r *restorer) flushLibraries(ctx context.Context) error {
	if err := r.function(ctx, "flush"); err != nil {
		return fmt.Errorf("cannot delete the function libraries: %w", err)
	}
	return nil
}

func (r *restorer) copyLibraries(ctx context.Context) error {
	for _, l := range bridge.Engine(r.src).Libraries() {
		if err := r.function(ctx, "load", []byte("replace"), l.Source); err != nil {
			return fmt.Errorf("function library %q: %w", l.Name, err)
		}
	}
	return nil
}

// copyKeys uses many goroutines, so that many keys share each Raft round.
func (r *restorer) copyKeys(ctx context.Context) error {
	const writers = 512
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var copies sync.WaitGroup
	for keys := range slices.Chunk(r.keys, len(r.keys)/writers+1) {
		copies.Go(func() {
			for _, key := range keys {
				if err := bridge.Engine(r.src).Contain("restore", func() error { return r.copyKey(ctx, key) }); err != nil {
					cancel(err)
					return
				}
			}
		})
	}
	copies.Wait()
	return context.Cause(ctx)
}

func (r *restorer) copyKey(ctx context.Context, key string) error {
	const attempts = 3 // the write is idempotent, so a failover need not end the restore
	deadline, _, err := r.src.ExpireTime(ctx, key)
	payload, ok, dumpErr := r.src.DumpKey(ctx, key)
	err = cmp.Or(err, dumpErr)
	if err != nil || !ok {
		return err
	}

	for range attempts {
		err = r.dst.RestoreKey(ctx, key, payload, store.RestoreOptions{Deadline: deadline, Replace: true})
		if !errors.Is(err, command.ErrUnknown) {
			break
		}
	}
	if errors.Is(err, store.ErrNoMemory) {
		return errTooLarge
	}
	return err
}

// checkCount fails if the cluster lacks more keys than can have expired, which means that it has evicted them.
func (r *restorer) checkCount(ctx context.Context) (err error) {
	const maxClockSkew = time.Minute
	if r.stored, err = r.dst.Len(ctx); err != nil {
		return err
	}

	missing := int64(len(r.keys)) - r.stored
	for i := 0; i < len(r.keys) && missing > 0; i++ {
		ttl, expires, err := r.src.TTL(ctx, r.keys[i])
		found, existsErr := r.src.Exists(ctx, r.keys[i])
		if err = cmp.Or(err, existsErr); err != nil {
			return err
		}
		expiresSoon := expires && ttl < maxClockSkew
		if found == 0 || expiresSoon {
			missing--
		}
	}
	if missing > 0 {
		return fmt.Errorf("%w: %d of its %d keys were evicted", errTooLarge, missing, len(r.keys))
	}
	return nil
}
