package command

import (
	"errors"
	"strings"

	"github.com/residedb/reside/internal/base/errs"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
)

// ErrUnknown is returned when it is not known whether a remote command has run. It is exported as
// remote.ErrUnknown.
var ErrUnknown = engine.ErrUnknown

// An UnconfirmedError reports that a write has run on the primary, but is not known to have reached enough
// replicas. The result of the call is valid. It matches ErrUnknown.
type UnconfirmedError struct{ Cause error }

// Error returns the text of ErrUnknown and the cause.
func (e *UnconfirmedError) Error() string { return ErrUnknown.Error() + ": " + e.Cause.Error() }

// Unwrap returns ErrUnknown and the cause.
func (e *UnconfirmedError) Unwrap() []error { return []error{ErrUnknown, e.Cause} }

// Unconfirmed reports whether err belongs to a write that has run, but that the replicas or the disk have not confirmed.
// The result that is returned with such an error is valid.
func Unconfirmed(err error) bool {
	switch err.(type) { //nolint:errorlint // a wrapped one is not about this result
	case *UnconfirmedError, *engine.NotDurableError:
		return true
	}
	return false
}

// TrimScriptPosition removes the suffix that a server appends to an error that a script has raised, such as
// " script: <SHA1>, on @user_script:1.". Valkey 9 omits the SHA1. The error's own text may contain " script: " too.
func TrimScriptPosition(text string) string {
	if message, position, ok := strings.CutLast(text, " script: "); ok {
		name, rest, _ := strings.Cut(position, " ")
		named := strings.HasSuffix(name, ",") && strings.HasPrefix(rest, "on ")
		if name == "on" || named {
			return message
		}
	}
	return text
}

// ParseError converts the text of a server's error reply to an error; it is the inverse of ErrorText. For errors
// that the typed API exposes, it returns the same value that the local op would.
func ParseError(text string) error {
	text = TrimScriptPosition(text)
	text, _, _ = strings.Cut(text, ", with args beginning with: ") // drop the arguments, which may contain user data
	for _, err := range []error{
		engine.ErrWrongType, engine.ErrNoMemory, engine.ErrReplica, engine.ErrNoReplicas, arg.ErrNotInt, arg.ErrNotFloat,
		ErrOverflow, ErrNoSuchKey, ErrHashNotInt, ErrHashNotFloat, ErrInfinite, ErrInfiniteSum, ErrTooLong, ErrBusyKey, ErrPayload, ErrBadPayload,
		ErrNoMember, ErrNotHyperLogLog, ErrCorruptHyperLogLog, ErrDB, ErrSameObject, ErrIndex, ErrNaN, errIDSmall, errEntryLarge, errNeedStream, ErrBusyGroup,
		errIDZero, errExhausted, errNoIdleTime, errNoFrequency, errSortNumber, ErrNotStrings, ErrLCSMemory, errRange, engine.ErrFeatureLevel,
		errNoDocument, errJSONSize, errJSONReply, errJSONDepth, errJSONWork, errJSONRoot, errJSONStatic, errJSONIndex, errJSONNaN, errJSONOverflow,
		ErrFilterFull, errFilterLimit, errFilterSize, ErrFilterExists, errRateRange, errCapacity, engine.ErrFrozen, errOversized,
	} {
		if known := ErrorText(err); known == text || "ERR "+known == text { // the client adds ERR to a text without a code
			return err
		}
	}
	if strings.HasPrefix(text, "ERR member ") && strings.HasSuffix(text, " does not exist") { // GEOSEARCH of Valkey 9
		return ErrNoMember
	}
	if strings.HasPrefix(text, "OOM allow-oom flag is not set") { // a full server refuses a script with a shebang
		return engine.ErrNoMemory
	}
	if err := olderBloomError(text); err != nil {
		return err
	}
	var e arg.Error
	e.Code, e.Text, _ = strings.Cut(text, " ")
	switch {
	case e.Code == "BEHIND": // its text differs between versions
		return engine.ErrBehind
	case e.Code == "NOGROUP":
		e.Kind = ErrNoGroup
		e.Message = noGroupMessage
	case e.Code == "MISCONF":
		e.Kind = engine.ErrDisk
	case strings.HasPrefix(e.Text, invalidExpiry):
		e.Kind = errs.ErrExpiry
		e.Message = errs.InvalidTTL
	case strings.HasPrefix(e.Text, "unknown command"), strings.Contains(e.Text, "in cluster mode"),
		strings.HasPrefix(e.Text, "unknown subcommand '"),
		strings.HasPrefix(e.Text, "command ") && strings.HasSuffix(e.Text, " is not allowed"): // Redis Enterprise
		e.Kind = errors.ErrUnsupported
	}
	return e
}
