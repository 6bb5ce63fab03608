// Package scripterr defines the error of a script that Go code runs, and interprets the errors of the scripts that
// implement the lock, the limiter and the queue.
package scripterr

import (
	"errors"
	"io"
	"os"
	"strings"
	"syscall"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/errs"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/sharding"
)

// MayHaveWritten reports whether a script that failed with err may have changed s. A server does not roll a script
// back, and an in-process store applies a write before it waits for the fsync, which can fail.
func MayHaveWritten(s bridge.Store, err error) bool {
	return bridge.Target(s).Remote == nil || errors.Is(err, command.ErrUnknown) || errors.As(err, new(*Error))
}

// IsFull reports whether err means that a store has rejected a write for lack of memory or disk space, and may accept
// it later.
func IsFull(err error) bool {
	if errors.Is(err, engine.ErrOversized) || errors.Is(err, durable.ErrNotDurable) {
		return false
	}
	return errors.Is(err, engine.ErrNoMemory) || errors.Is(err, durable.ErrDisk)
}

// IsOutage reports whether a call has failed because s could not reach a server or a shard's leader. A store logs a
// lasting outage itself.
func IsOutage(s bridge.Store, err error) bool {
	if bridge.Target(s).Remote == nil {
		return false
	}
	for _, outage := range []error{sharding.ErrUnavailable, command.ErrUnknown, io.EOF, os.ErrDeadlineExceeded} {
		if errors.Is(err, outage) {
			return true
		}
	}
	return errors.As(err, new(syscall.Errno))
}

// Reword wraps err in an error whose message suits a caller that does not know of the script. The message omits the
// script's SHA1 and line. keys describes the script's keys. Reword returns nil if err is nil.
func Reword(err error, keys string) error {
	var raised *Error
	switch {
	case errors.Is(err, engine.ErrWrongType):
		return errs.Reword("reside: "+keys+" holds another type; use another name, or delete the key", err)
	case errors.Is(err, engine.ErrInTx):
		return errs.Reword(engine.ErrCannotJoin.Error(), err)
	case !errors.As(err, &raised):
		return err
	case raised.Code == "OOM" && strings.HasPrefix(raised.Text, "command"):
		return errs.Reword(engine.ErrNoMemory.Error(), err)
	case errors.Is(err, engine.ErrReplica):
		return errs.Reword(engine.ErrReplica.Error(), err)
	case errors.Is(err, engine.ErrFrozen):
		return errs.Reword(engine.ErrFrozen.Error(), err)
	}
	text := command.TrimScriptPosition(strings.TrimPrefix(raised.Code+" "+raised.Text, "ERR "))
	return errs.Reword("reside: "+strings.Replace(text, "ACL failure in script: ", "NOPERM ", 1), err)
}

// ForLog returns an error that describes the failure err of a call to a store, and that a store's log prints in full.
// The log withholds the text of a server's reply, which may contain keys. ForLog returns err if it cannot describe it.
func ForLog(err error) error {
	var raised *Error
	var reply arg.Error
	var code, text string
	switch {
	case errors.As(err, new(*asynclog.DescribedError)):
		return err
	case errors.As(err, &raised):
		code, text = raised.Code, raised.Text
	case errors.As(err, &reply):
		code, text = reply.Code, reply.Text
	default:
		return err
	}

	// The error of an in-process store says why its disk has failed. That of a server is only a reply.
	if errors.Is(err, durable.ErrDisk) && !errors.As(err, &reply) {
		return err
	}
	for _, known := range []error{
		engine.ErrWrongType, engine.ErrNoMemory, engine.ErrReplica, engine.ErrNoReplicas, durable.ErrDisk, engine.ErrClosed,
		engine.ErrInTx, engine.ErrTooLong, sharding.ErrUnavailable, engine.ErrFrozen, engine.ErrBehind,
	} {
		if errors.Is(err, known) {
			return asynclog.Errorf("%v", known)
		}
	}
	return describeReply(code, text)
}

// IsDenial reports whether an error reply says that the ACL user lacks a permission, outside or inside a script.
func IsDenial(code, text string) bool {
	// Redis 7.0 begins a denial inside a script with "The user executing the script".
	return code == "NOPERM" || strings.HasPrefix(text, "ACL failure") || strings.HasPrefix(text, "The user executing")
}

// describeReply describes an error reply without its text.
func describeReply(code, text string) error {
	if note := command.FindOldServerNote(text); note != "" {
		return asynclog.Errorf("%s", note)
	}
	if IsDenial(code, text) {
		return asynclog.Errorf("the server's ACL denies a command, a key or a channel; see ACL LOG")
	}
	if rest, ok := strings.CutPrefix(text, "unknown command '"); ok {
		name, _, _ := strings.Cut(rest, "'")
		return asynclog.Errorf("the server has disabled the command %.32q", strings.ToUpper(name))
	}
	if strings.HasPrefix(strings.ToLower(text), "unknown ") && strings.Contains(text, "command") {
		return asynclog.Errorf("the server has disabled a command that the call needs")
	}
	if strings.Trim(code, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") != "" {
		code = "ERR"
	}
	return asynclog.Errorf("error reply %s %s", code, asynclog.Withheld)
}
