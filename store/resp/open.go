package resp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/owner"
	"github.com/residedb/reside/store"
)

// A DB is one process's access to a directory that the processes of a host share. It is safe for concurrent use.
type DB struct {
	dir          string
	storeOptions store.Options
	options      Options
	log          *asynclog.Log
	opened       bool // Open has succeeded, so becoming the owner is a takeover

	addr        string
	releaseAddr func()

	server  atomic.Pointer[Server] // nil unless this process is the owner
	failure atomic.Pointer[error]  // why the last takeover has failed, until there is an owner again
	served  chan struct{}          // signaled when Dial has found an owner

	ctx      context.Context // canceled by Close
	cancel   context.CancelFunc
	done     chan struct{} // closed when closeErr is set
	closeErr error
}

// Open opens the store in dir, as store.Open does, for use by several processes of one host:
//
//	db, err := resp.Open("data", store.Options{}, resp.Options{})
//	...
//	defer db.Close()
//	client := redis.NewClient(&redis.Options{Dialer: db.Dial})
//
// The first process owns the directory. It loads the data, and serves it to itself in memory and to the others on a
// UNIX socket. When the owner closes or dies, one of the others takes over in the background, with its own options.
// store/resp/SHARING.md in the repository describes what clients see meanwhile.
//
// Open waits for an owner that is loading, however long that takes; see [OpenContext]. If the owner is on another host
// or has used store.Open, Open fails with persist.ErrLocked after so.LockTimeout, or a second if that is longer.
// so.ImportFrom applies only if Open finds no owner.
//
// A process never takes over if the last owner had a backup, a password or a stricter sync policy, and it has not. Once
// no owner is left, its Open and Dial fail. To weaken these options on purpose, delete the file OWNER in dir.
func Open(dir string, so store.Options, o Options) (*DB, error) {
	return OpenContext(context.Background(), dir, so, o)
}

// OpenContext is like Open, but gives up when ctx is done. ctx has no effect on the returned DB.
func OpenContext(ctx context.Context, dir string, so store.Options, o Options) (*DB, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	db := &DB{dir: dir, storeOptions: so, options: o, served: make(chan struct{}, 1), done: make(chan struct{})}
	db.log = asynclog.New(so.Logger, -1)
	r, err := db.findRole(ctx, max(so.LockTimeout, owner.Gap))
	if err != nil {
		db.log.Close()
		return nil, err
	}
	if err := db.start(r); err != nil {
		db.log.Close()
		return nil, errors.Join(err, r.leave())
	}
	return db, nil
}

// start completes Open, and begins to act in the role r.
func (db *DB) start(r role) (err error) {
	// The program may change its working directory before a takeover.
	db.dir, err = filepath.Abs(db.dir)
	if err != nil {
		return err
	}
	db.addr, db.releaseAddr, err = owner.SocketPath(db.dir)
	if err != nil {
		return err
	}
	db.opened = true
	db.ctx, db.cancel = context.WithCancel(context.Background())
	db.server.Store(r.server)
	go db.run(r)
	return nil
}

// Dial returns a connection to the directory's owner. It ignores the network and the address. If this process is the
// owner, the connection is in memory, as with [Server.Dial].
//
// During a takeover, Dial waits until ctx is done. If the takeover has failed, Dial returns the reason until a later
// attempt succeeds. After Close it returns ErrServerClosed.
func (db *DB) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	for db.ctx.Err() == nil {
		c, err := db.dialOnce(ctx, network, address)
		if err == nil {
			return c, nil
		}
		if !errors.Is(err, owner.ErrAbsent) {
			return nil, dialError(db.dir, err)
		}
		if failure := db.failure.Load(); failure != nil {
			return nil, *failure
		}
		if !owner.Sleep(ctx, owner.PollInterval) {
			return nil, dialError(db.dir, ctx.Err())
		}
	}
	return nil, ErrServerClosed
}

// dialOnce connects to the current owner. Its error matches owner.ErrAbsent if the caller must wait for the next one.
func (db *DB) dialOnce(ctx context.Context, network, address string) (net.Conn, error) {
	if srv := db.server.Load(); srv != nil {
		c, err := srv.Dial(ctx, network, address)
		if err == ErrServerClosed {
			return nil, owner.ErrAbsent
		}
		return c, err
	}
	c, err := owner.Connect(ctx, db.dir)
	if err != nil {
		return nil, err
	}
	if db.server.Load() != nil { // the call has waited for this process, which is faster to reach in memory
		_ = c.Close()
		return db.dialOnce(ctx, network, address)
	}
	select {
	case db.served <- struct{}{}:
	default:
	}
	return c, nil
}

func dialError(dir string, err error) error {
	return fmt.Errorf("resp: cannot connect to the owner of %q: %w", dir, err)
}

// Addr returns the absolute path of the owner's socket, as for redis-cli -s. It is that of the file reside.sock in the
// directory, unless that is too long for a socket. It is then valid only until Close.
func (db *DB) Addr() string { return db.addr }

// URL returns Addr as a URL, such as "unix:///srv/data/reside.sock". It has no password.
func (db *DB) URL() string {
	path := "/" + strings.TrimPrefix(filepath.ToSlash(db.addr), "/")
	return (&url.URL{Scheme: "unix", Path: path}).String()
}

// Close ends this process's use of the directory, so close its clients first. An owner hands the directory over: it
// gives all clients up to five seconds to receive their replies, and returns the result of closing the store. Close may
// be called more than once.
func (db *DB) Close() error {
	db.cancel()
	<-db.done
	return db.closeErr
}

// Dialer returns a function like [DB.Dial] for a program that must never own dir. The function waits for an owner that
// is loading. If there is none, it waits a second for one, and later calls fail at once until it finds one again.
func Dialer(dir string) func(ctx context.Context, network, address string) (net.Conn, error) {
	abs, absErr := filepath.Abs(dir)
	var absent atomic.Bool // clients retry a dial many times, which would multiply the wait
	return func(ctx context.Context, _, _ string) (net.Conn, error) {
		if absErr != nil {
			return nil, dialError(dir, absErr)
		}
		dial := owner.Dial
		if absent.Load() {
			dial = owner.Connect
		}
		c, err := dial(ctx, abs)
		absent.Store(errors.Is(err, owner.ErrAbsent))
		if err != nil {
			return nil, dialError(abs, err)
		}
		return c, nil
	}
}
