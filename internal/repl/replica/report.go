package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/wire/transport"
	"github.com/residedb/reside/persist/rdb"
)

// logUp logs that the link to the primary is up.
func (c *follower) logUp() {
	c.cause = ""
	c.eng.Log().Resolved("primary")
	c.eng.Log().Emit("primary", slog.LevelInfo, "link to primary up", "primary", c.address, "offset", c.link.ReplInfo().Offset)
}

// logDown logs why the link is down and when the next attempt starts. A program's own logger receives a repeated cause
// only once. The default log needs every attempt, to tell an outage from a restart.
func (c *follower) logDown(err error, wait time.Duration) {
	log := c.eng.Log()
	cause := Cause(err)
	repeated := cause == c.cause && !log.IsDefault()
	if repeated || errors.Is(err, errCaughtUp) {
		return
	}
	c.cause = cause

	// A stream that cannot be applied may never look like an outage, because each full sync brings the link up again.
	level := asynclog.Retrying
	if errors.As(err, new(*CommandError)) || errors.Is(err, ErrProtocol) {
		level = slog.LevelWarn
	}
	log.Emit("primary", level, "link to primary down", "primary", c.address, "error", cause, "retry_in", wait)
}

// logEnd logs that the link has ended permanently because of err.
func (c *follower) logEnd(err error) {
	if !errors.Is(err, engine.ErrClosed) {
		c.eng.Log().Emit("primary", slog.LevelError, "link to primary given up", "primary", c.address, "error", Cause(err))
	}
}

// logSkipped logs the kinds of unsupported data that a full sync has skipped.
func (c *follower) logSkipped(report rdb.Report) {
	var kinds []string
	for _, s := range report.Skipped {
		kinds = append(kinds, describe(s))
	}
	slices.Sort(kinds)
	if len(kinds) > 0 {
		c.eng.Log().Emit("skip", slog.LevelWarn, "unsupported data skipped", "primary", c.address,
			"count", int64(len(kinds))+report.SkippedMore, "kinds", strings.Join(slices.Compact(kinds), ", "))
	}
}

// describe returns a description of unsupported data without its key.
func describe(s rdb.Skipped) string {
	if s.Module == "" {
		return s.What
	}
	return s.What + " (" + s.Module + ")"
}

// Cause returns a description of err, the error of a link, that is safe to log. It extends asynclog.Cause with command,
// RDB, DNS and TLS errors.
func Cause(err error) string {
	var command *CommandError
	var unsupported *rdb.UnsupportedError
	switch {
	case errors.As(err, &command):
		return fmt.Sprintf("cannot apply command %.40q at offset %d: %s",
			command.Name, command.Offset, commandCause(command.Err))
	case errors.As(err, &unsupported):
		return "the primary has " + describe(unsupported.Skipped) + ", which is not supported; " +
			"to omit it, set skip-unsupported or psync.Options.Skip"
	}
	return asynclog.Cause(transport.ForLog(err))
}

// commandCause returns a description of err, the error of a command, that is safe to log.
func commandCause(err error) string {
	var reply arg.Error
	if errors.As(err, &reply) && reply.SafeText() != "" {
		return reply.SafeText()
	}
	return asynclog.Cause(err)
}

// Public implements asynclog.Public. It returns only the error code, because a server's message may echo the
// arguments of a command.
func (e serverError) Public() string {
	if refusal := repl.GuardRefusal(string(e)); refusal != nil {
		return refusal.Error()
	}
	code, _, _ := strings.Cut(string(e), " ")
	if !slices.Contains([]string{"LOADING", "NOMASTERLINK", "MASTERDOWN", "MISCONF", "BUSY"}, code) {
		code = "ERR"
	}
	return serverError(code).Error()
}
