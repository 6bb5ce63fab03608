package remote

import (
	"context"
	"errors"
	"fmt"
	"regexp"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// This file recognizes the restrictions of managed services and proxies.

var (
	errNoRESP3     = fmt.Errorf("the near cache and Copy need RESP3, which the server lacks: %w", errors.ErrUnsupported)
	errNoTracking  = asynclog.Errorf("the near cache and Copy need CLIENT TRACKING, which the server refuses")
	errNoReadOnly  = asynclog.Errorf("Options.ReadFromReplicas needs READONLY, which the server refuses")
	errReplicaTime = asynclog.Errorf("remote: the replica refuses TIME")
)

// isDisabled reports whether v says that the server lacks a command, or denies it to the user.
func isDisabled(v reply.Value) bool {
	if !isError(v) {
		return false
	}
	code, _ := codeAndText(v)
	return code == "NOPERM" || errors.Is(command.ParseError(string(v.Text)), errors.ErrUnsupported)
}

// lacksRESP3 reports whether the server has declined HELLO 3. err is the result of connecting with rueidis, which
// silently continues in RESP2 after some replies.
func (c *conn) lacksRESP3(err error) bool {
	if c.resp3.Load() {
		return false
	}
	v, _ := errorReply(err)
	code, _ := codeAndText(v)
	return err == nil || code == "NOPROTO" || isDisabled(v)
}

// enableTracking sends CLIENT TRACKING ON with an option.
func (c *conn) enableTracking(option string) error {
	err := c.client.Do(context.Background(), c.build(nil, stringArgs("CLIENT", "TRACKING", "ON", option))).Error()
	if v, _ := errorReply(err); isDisabled(v) {
		return fmt.Errorf("%w: %w", errNoTracking, command.ParseError(string(v.Text)))
	}
	return err
}

// checkSynced fails if c leads to a replica that has no keys and no link to its primary, as before its first sync. Such
// a server reports every key as missing. A restart ends the connections, so it is enough to check new ones.
func (c *conn) checkSynced(ask func(...string) (reply.Value, error)) error {
	if size, _ := ask("DBSIZE"); size.N > 0 {
		return nil
	}
	info, err := ask("INFO")
	if err != nil && c.kind != replica { // the server denies INFO, and no other one can serve the call
		return nil
	}
	if hasData.Match(info.Text) {
		return nil
	}
	return engine.ErrNotSynced
}

// hasData matches the INFO of a replica that is in sync, or has a database with keys.
var hasData = regexp.MustCompile(`\nmaster_link_status:up|\ndb\d+:keys=[1-9]`)

// checkWait fails if Options.Wait is set and the server refuses WAIT.
func (d *dedicated) checkWait(ctx context.Context) error {
	s := d.servers
	if s.opts.Wait == 0 || s.hasWait.Load() {
		return nil
	}
	v, err := d.send(ctx, stringArgs("WAIT", "0", "1"))
	if err != nil {
		return unsent(err)
	}
	if isDisabled(v) {
		cause := command.ParseError(string(v.Text))
		return unsent(fmt.Errorf("remote: Options.Wait needs WAIT, which the server refuses: %w", cause))
	}
	if err := d.check(v); err != nil && failureOf(err).transient { // such as BUSY, which says nothing about WAIT
		return unsent(err)
	}
	s.hasWait.Store(true)
	return nil
}

// asSlotsError returns a *SlotsError if err is a server's refusal of keys in different slots, and otherwise nil. Only
// this reply reveals that a server which appears to be standalone is a proxy for several shards.
func asSlotsError(err error, keys []engine.Key) error {
	var refusal arg.Error
	if !errors.As(err, &refusal) || failureOf(err).outcome != refused || refusal.Code != "CROSSSLOT" {
		return nil
	}
	return inOneSlot(keys)
}
