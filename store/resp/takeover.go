package resp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/owner"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
)

// This file decides which process owns the directory of a DB. Only the directory's lock does that, so there are never
// two owners. Package owner describes how the others observe the one that has it.

const (
	// drainTimeout is how long an owner waits for its clients before it closes the store.
	drainTimeout = 5 * time.Second
	// The range of the delay before a failed takeover is repeated.
	minRetryDelay = time.Second
	maxRetryDelay = time.Minute
)

// A role is the state of an owner, or of a standby that waits to become one.
type role struct {
	store    *store.Store
	server   *Server // nil for a standby
	listener *owner.Listener

	link net.Conn // a standby's idle connection to the owner
}

// wait returns when the role ends, or ctx is done. An owner serves its socket until then, or until a client sends
// SHUTDOWN.
func (r role) wait(ctx context.Context) {
	if r.server == nil {
		defer context.AfterFunc(ctx, func() { _ = r.link.Close() })()
		_, _ = io.Copy(io.Discard, r.link)
		return
	}
	defer context.AfterFunc(ctx, func() { _ = r.listener.Close() })()
	_ = r.server.Serve(r.listener)
}

// leave releases the resources of the role, and with them the directory.
func (r role) leave() error {
	if r.server == nil {
		_ = r.link.Close()
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	_ = r.server.srv.Drain(ctx) // clients that have not read by then are disconnected
	return r.store.Close()
}

// run acts in the role r and those that follow it, until the DB is closed.
func (db *DB) run(r role) {
	defer close(db.done)
	defer db.releaseAddr()
	defer db.log.Close()
	for ok := true; ok; r, ok = db.nextRole() {
		db.server.Store(r.server)
		db.failure.Store(nil)
		if r.server == nil {
			db.warnOfWeakerOwner()
		}
		r.wait(db.ctx)
		err := db.contain(r.leave)
		db.server.Store(nil)
		if db.ctx.Err() != nil {
			db.closeErr = err
			return
		}
		if err != nil {
			db.log.Emit("close", slog.LevelError, "cannot close the store after its server has stopped", "error", err)
		}
	}
}

// nextRole repeats findRole until it succeeds. It reports false if the DB is closed first.
func (db *DB) nextRole() (r role, ok bool) {
	patience := max(db.storeOptions.LockTimeout, owner.Gap)
	delay := minRetryDelay
	for {
		err := db.contain(func() (err error) {
			r, err = db.findRole(db.ctx, patience)
			return err
		})
		switch {
		case err == nil && r.server != nil:
			db.log.Emit("takeover", slog.LevelInfo, "directory taken over", "dir", db.dir)
			return r, true
		case err == nil:
			return r, true
		case db.ctx.Err() != nil:
			return r, false
		}

		failure := fmt.Errorf("resp: cannot take the directory over: %w", err)
		if last := db.failure.Swap(&failure); last == nil || (*last).Error() != failure.Error() {
			db.log.Emit("takeover failed", slog.LevelError, "cannot take the directory over", "dir", db.dir, "error", err)
		}
		if !db.awaitRetry(delay) {
			return r, false
		}
		patience = 0
		if !errors.As(err, new(waitingError)) { // the attempt may have loaded all data
			delay = min(2*delay, maxRetryDelay)
		}
	}
}

// awaitRetry waits for delay, or until Dial has found an owner. It reports false if the DB is closed.
func (db *DB) awaitRetry(delay time.Duration) bool {
	ctx, cancel := context.WithTimeout(db.ctx, delay)
	defer cancel()
	select {
	case <-db.served:
	case <-ctx.Done():
	}
	return db.ctx.Err() == nil
}

// contain calls f, and turns a panic into an error. Opening and closing a store run the user's code.
func (db *DB) contain(f func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = db.log.Panic("takeover", v)
		}
	}()
	return f()
}

// A waitingError is a reason, known before any data is read, why this process cannot be the owner. Another may be.
type waitingError struct{ error }

func (e waitingError) Unwrap() error { return e.error }

// findRole makes this process the owner, or else a standby of the owner. It polls for the duration of patience, which
// excludes the time that an owner takes to load or close.
func (db *DB) findRole(ctx context.Context, patience time.Duration) (role, error) {
	for waited := time.Duration(0); ; waited += owner.PollInterval {
		r, err := db.own(ctx)
		if !errors.As(err, new(waitingError)) {
			return r, err
		}
		link, connectErr := db.connect(ctx)
		switch {
		case connectErr == nil:
			return role{link: link}, nil
		case waited < patience && owner.Sleep(ctx, owner.PollInterval):
			continue
		case ctx.Err() != nil:
			return role{}, dialError(db.dir, ctx.Err())
		case errors.Is(connectErr, owner.ErrAbsent):
			return role{}, err
		}
		return role{}, waitingError{dialError(db.dir, connectErr)}
	}
}

// slowOwner is the time after which a wait for the owner is logged. It is a variable for tests.
var slowOwner = 30 * time.Second

// connect is like owner.Connect, but logs a long wait. An owner that is suspended looks like one that is loading.
func (db *DB) connect(ctx context.Context) (net.Conn, error) {
	dir := db.dir
	slow, cancel := context.WithTimeout(context.Background(), slowOwner)
	defer cancel()
	stop := context.AfterFunc(slow, func() {
		db.log.Emit("slow owner", slog.LevelWarn, "still waiting for the directory's owner, which is loading, closing or suspended",
			"dir", dir)
	})
	defer stop()
	return owner.Connect(ctx, dir)
}

// own makes one attempt to become the owner.
func (db *DB) own(ctx context.Context) (r role, err error) {
	so := db.storeOptions
	if db.opened {
		// Otherwise the store would silently start again, empty.
		if _, err := os.Stat(db.dir); err != nil {
			return role{}, err
		}

		// An owner has dealt with Redis's files, and a change to them must not stop a running service.
		so.ImportFrom = store.ImportSource{}
		bridge.OptionsOf(&so).IgnoreRedisFiles = true
	}

	// Only a server knows whether its users and files require a password, so prepareToServe checks that again.
	guarantees := db.guarantees()
	guarantees.Password = guarantees.Password || db.options.ACL != nil || db.options.ConfigFile != ""
	hadLock := false
	bridge.OptionsOf(&so).Locked = func() (unlocking func(), err error) {
		hadLock = true
		if err := guarantees.Check(db.dir); err != nil {
			return nil, waitingError{err}
		}
		r.listener, err = owner.Listen(db.dir)
		if err != nil {
			return nil, fmt.Errorf("cannot create its socket: %w", err)
		}
		return r.listener.Remove, nil
	}
	r.store, err = store.OpenContext(ctx, db.dir, so)
	if errors.Is(err, persist.ErrLocked) && !hadLock { // otherwise it is the backup that is locked
		return role{}, waitingError{unreachableError(db.dir)}
	}
	if err != nil {
		return role{}, err
	}

	r.server = NewServer(r.store, db.options)
	if err := db.prepareToServe(r); err != nil {
		return role{}, fmt.Errorf("resp: cannot serve the store in %q: %w", db.dir, errors.Join(err, r.leave()))
	}
	return r, nil
}

// prepareToServe checks the server of the new owner r, and records its guarantees.
func (db *DB) prepareToServe(r role) error {
	if err := r.server.Err(); err != nil {
		return err
	}
	if err := r.server.srv.CheckListener(r.listener); err != nil {
		return err
	}
	guarantees := db.guarantees()
	guarantees.Password = r.server.srv.RequiresLogin()
	err := guarantees.Record(db.dir)
	if !vfs.IsFull(err) {
		return err
	}

	// The store must start, so that keys can be deleted.
	bridge.Engine(r.store).Log().Emit("owner", slog.LevelError,
		"the disk is full, so the directory's next owner may have weaker options", "dir", db.dir)
	return nil
}

// unreachableError returns the error for a directory that is locked, but has no socket that answers.
func unreachableError(dir string) error {
	err := fmt.Errorf("resp: cannot open the store in %q: %w, which does not answer on the directory's socket: it has used "+
		"store.Open, or runs on another host, or reside.sock was deleted; stop it, or wait for it with LockTimeout", dir, persist.ErrLocked)
	return asynclog.Describe(err, err.Error())
}

// guarantees returns the guarantees of the options, apart from the passwords of users and in files.
func (db *DB) guarantees() owner.Guarantees {
	d := &db.storeOptions
	g := owner.Guarantees{Backup: d.Backup.To != nil, Password: db.options.Password != ""}
	switch {
	case d.NoLog:
		g.Sync = owner.NoLog
	case d.Sync == store.SyncNever:
		g.Sync = owner.SyncNever
	case d.Sync == store.SyncAlways:
		g.Sync = owner.SyncAlways
	default:
		g.Sync = owner.SyncEverySecond
	}
	return g
}

// warnOfWeakerOwner logs the guarantees that a standby's options promise, but the current owner does not give.
func (db *DB) warnOfWeakerOwner() {
	current, err := owner.ReadGuarantees(db.dir)
	if err != nil || current == (owner.Guarantees{}) {
		return // a takeover reports the error
	}
	if lacks := current.Lacks(db.guarantees()); lacks != "" {
		db.log.Emit("weaker owner", slog.LevelWarn, "the directory's owner has weaker options than this process, which apply "+
			"until it closes", "dir", db.dir, "lacks", lacks)
	}
}
