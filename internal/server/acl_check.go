package server

import (
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/acl"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/pubsub"
)

// This file checks calls against the permissions of the client's user. A command is checked when it arrives. It is
// checked again when EXEC runs it and when it is unblocked, because the user may have changed in the meantime.

// restricted reports whether the client's calls have to be checked.
func (c *conn) restricted() bool { return !c.user.Rules().Unrestricted() }

// denial returns the reason why u may not make a call, and the denied command, key or channel. The Reason of the
// result is acl.Allowed if the call is allowed.
func (c *conn) denial(u *acl.User, cmd *command.Named, argv [][]byte) acl.Denial {
	var keys [8]arg.KeyUse
	rules := u.Rules()
	call := acl.Call{Command: cmd, Args: argv}
	if cmd.HasKeys() {
		call.Keys = cmd.AppendKeys(keys[:0], argv)
	}
	reason, at := rules.Check(call)
	if reason == acl.DeniedKey {
		// A command such as SET may need less access than it can. Most users pass without the parse that shows this.
		call.Keys = cmd.AppendExactKeys(keys[:0], argv)
		reason, at = rules.Check(call)
	}
	switch reason {
	case acl.Allowed:
		return acl.Denial{}
	case acl.DeniedCommand:
		return acl.Denial{Reason: reason, Object: cmd.Meta().Name, User: u.Name()}
	}
	return acl.Denial{Reason: reason, Object: loggable(argv[at]), User: u.Name()}
}

// loggable returns the part of a name that the ACL log keeps.
func loggable(name []byte) string { return string(name[:min(len(name), acl.MaxLogged)]) }

// denialText returns Redis's text for d. The text names a key or channel only if verbose is true.
func denialText(d acl.Denial, verbose bool) string {
	switch {
	case d.Reason == acl.DeniedCommand:
		return fmt.Sprintf("User %s has no permissions to run the '%s' command", d.User, d.Object)
	case verbose:
		return fmt.Sprintf("User %s has no permissions to access the '%s' %s", d.User, d.Object, d.Reason)
	}
	return "No permissions to access a " + d.Reason.String()
}

// authorize returns an error if the client's user may not make a call, and records the denial in the ACL log.
func (c *conn) authorize(cmd *command.Named, argv [][]byte, from callSource) error {
	d := c.denial(c.user, cmd, argv)
	if d.Reason == acl.Allowed {
		return nil
	}
	c.logDenial(d, from)
	switch from {
	case fromScript:
		return arg.Errf("ACL failure in script: %s", denialText(d, false))
	case fromQueue:
		return arg.Error{Code: "NOPERM", Text: "ACLs rules changed between the moment the transaction was accumulated and the EXEC call. " +
			"This command is no longer allowed for the following reason: no permission to " + [...]string{
			acl.DeniedCommand: "execute the command or subcommand",
			acl.DeniedKey:     "touch the specified keys",
			acl.DeniedChannel: "access one of the channels used as arguments",
		}[d.Reason]}
	}
	return arg.Error{Code: "NOPERM", Text: denialText(d, false)}
}

// logDenial adds d to the ACL log and to the statistics.
func (c *conn) logDenial(d acl.Denial, from callSource) {
	d.Context = "toplevel"
	if from == fromScript {
		d.Context = "lua"
	} else if c.multi != nil {
		d.Context = "multi"
	}
	s := c.srv
	s.stats.denied[d.Reason].Add(1)
	client := c.describe()
	s.aclLog.Add(d, client[:len(client)-1], s.eng.WallMillis(), s.settings.Load().aclLogLen)
}

// checkSortPatterns returns an error if argv is a SORT or SORT_RO that reads other keys through a pattern, and the
// client's user may not read all keys. As in Redis, the command is not rejected, but fails when it runs.
func (c *conn) checkSortPatterns(cmd *command.Named, argv [][]byte) error {
	option := cmd.PatternOption(argv)
	if option == "" || c.user.Rules().ReadsAnyKey(acl.Call{Command: cmd, Args: argv, Keys: cmd.AppendKeys(nil, argv)}) {
		return nil
	}
	return arg.Errf("%s option of SORT denied due to insufficient ACL permissions.", option)
}

// dropRevoked disconnects the clients whose user was deleted, or may no longer use one of their subscriptions. The
// caller's own connection is closed after its reply.
func (c *conn) dropRevoked() error {
	var revoked []*conn
	for _, other := range c.srv.clients() {
		if u := other.currentUser(); u.Deleted() || !other.maySubscribe(u.Rules()) {
			revoked = append(revoked, other)
		}
	}
	if revoked == nil {
		return nil
	}
	return c.withAllLocks(func(tx *engine.Tx) {
		for _, other := range revoked {
			if other == c {
				c.quit = true
			} else {
				other.kill(tx)
			}
		}
	})
}

// currentUser returns the client's user. It may be called from any goroutine.
func (p *profile) currentUser() *acl.User {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.user
}

// maySubscribe reports whether r allows all of the client's subscriptions. It may be called from any goroutine.
func (c *conn) maySubscribe(r *acl.Rules) bool {
	c.subsMu.Lock()
	defer c.subsMu.Unlock()
	if c.subs == nil || r.Unrestricted() {
		return true
	}
	for kind, names := range c.subs {
		for name := range names {
			if !r.AllowsChannel([]byte(name), pubsub.Kind(kind) == pubsub.Pattern) {
				return false
			}
		}
	}
	return true
}

// recheckChannels returns an error if the client's user has lost one of the named channels or patterns since the
// command was checked. c.subsMu must be held, so that dropRevoked sees every subscription that the old rules allowed.
func (c *conn) recheckChannels(names [][]byte, kind pubsub.Kind) error {
	r := c.user.Rules()
	if slices.ContainsFunc(names, func(name []byte) bool { return !r.AllowsChannel(name, kind == pubsub.Pattern) }) {
		return arg.Error{Code: "NOPERM", Text: denialText(acl.Denial{Reason: acl.DeniedChannel}, false)}
	}
	return nil
}
