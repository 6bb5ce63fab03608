package server

import (
	"errors"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/persist/durable"
)

// Persistence and shutdown errors, with Redis's texts where it has them.
var (
	errInMemory    = arg.Errf("This store is in memory only: persistence is not configured")
	errSaving      = arg.Errf("Background save already in progress")
	errOtherChild  = arg.Errf("Another child process is active (AOF?): can't BGSAVE right now. Use BGSAVE SCHEDULE in order to schedule a BGSAVE whenever possible.")
	errRewriting   = arg.Errf("Background append only file rewriting already in progress")
	errNoShutdown  = arg.Errf("No shutdown in progress.")
	errNotShutDown = arg.Errf("Errors trying to SHUTDOWN. Check logs.")
)

func saveDefs() []command.Command {
	const admin = command.Admin | command.NoScript | command.NoAsyncLoading
	return []command.Command{
		command.DefineSession(command.Info{Name: "save", Group: "server", Since: "1.0.0", Flags: admin | command.NoMulti,
			Scope: command.ScopeRefused, Summary: "Takes a snapshot and waits until it is durable."}, (*command.NoArgs).Walk, (*conn).save, &reply.OK),
		command.DefineSession(command.Info{Name: "bgsave", Group: "server", Since: "1.0.0", Flags: admin,
			Scope: command.ScopeRefused, Summary: "Takes a snapshot in the background."}, (*bgsaveArgs).walk, (*conn).bgsave, &reply.Simple),
		command.DefineSession(command.Info{Name: "bgrewriteaof", Group: "server", Since: "1.0.0", Flags: admin,
			Scope: command.ScopeRefused, Summary: "Rewrites the log in the background."}, (*command.NoArgs).Walk, (*conn).bgrewriteaof, &reply.Simple),
		command.DefineSession(command.Info{Name: "lastsave", Group: "server", Since: "1.0.0", ACL: "admin,dangerous", Flags: command.Loading | command.Stale | command.Fast,
			Summary: "Returns the time of the last snapshot that is durable."}, (*command.NoArgs).Walk, (*conn).lastsave, &reply.Int),
		command.DefineSession(command.Info{Name: "shutdown", Group: "server", Since: "1.0.0",
			Flags: command.Admin | command.NoScript | command.Loading | command.Stale | command.NoMulti | command.AllowBusy,
			Scope: command.ScopeRefused, Summary: "Saves if configured to, and stops the server."}, (*shutdownArgs).walk, (*conn).shutdown, &reply.OK),
	}
}

func (c *conn) save(command.NoArgs) (r reply.None, err error) {
	k := c.srv.persist
	if k == nil {
		return r, errInMemory
	}
	c.sock.HandOver()
	if k.Rewriting() { // only another save makes SAVE fail; wait for a rewrite
		return r, saveError(k.SaveWhenIdle(c.srv.ctx))
	}
	return r, saveError(k.Save(c.srv.ctx))
}

// saveError converts the error of a failed snapshot to an error reply.
func saveError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, durable.ErrSaving):
		return errSaving
	case errors.Is(err, durable.ErrNoBackend):
		return errInMemory
	}
	return arg.Errf("%v", err)
}

// beginSaving starts a background save or log rewrite by calling start. Inside a transaction it returns
// durable.ErrSaving instead, so that the caller schedules the work for after the transaction.
func (c *conn) beginSaving(k *durable.Manager, start func() error) error {
	if c.tx == nil {
		return start()
	}
	if err := k.CanSave(); err != nil {
		return err
	}
	return durable.ErrSaving
}

type bgsaveArgs struct {
	schedule bool
}

func (a *bgsaveArgs) walk(w *arg.Walker) {
	for w.Options() {
		if a.schedule && w.Decoding() {
			w.Fail(arg.ErrSyntax)
		}
		w.Flag("SCHEDULE", &a.schedule)
	}
}

func (c *conn) bgsave(a bgsaveArgs) (string, error) {
	k := c.srv.persist
	if k == nil {
		return "", errInMemory
	}
	err := c.beginSaving(k, k.SaveInBackground)
	switch {
	case err == nil:
		return "Background saving started", nil
	case !errors.Is(err, durable.ErrSaving):
		return "", saveError(err)
	case !k.Rewriting() && (c.tx == nil || k.Saving()):
		return "", errSaving
	case !a.schedule && c.tx == nil:
		return "", errOtherChild
	}
	k.SaveNext()
	return "Background saving scheduled", nil
}

func (c *conn) bgrewriteaof(command.NoArgs) (string, error) {
	k := c.srv.persist
	if k == nil {
		return "", errInMemory
	}
	err := c.beginSaving(k, k.Rewrite)
	switch {
	case err == nil:
		return "Background append only file rewriting started", nil
	case !errors.Is(err, durable.ErrSaving):
		return "", saveError(err)
	case k.Rewriting():
		return "", errRewriting
	}
	k.RewriteNext()
	return "Background append only file rewriting scheduled", nil
}

func (c *conn) lastsave(command.NoArgs) (int64, error) {
	if k := c.srv.persist; k != nil {
		return k.LastSave() / 1000, nil
	}
	return c.srv.started / 1000, nil
}
