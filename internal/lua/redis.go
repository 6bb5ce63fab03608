package lua

import (
	"cmp"
	"crypto/sha1"
	"encoding/hex"
	"strings"

	"github.com/residedb/reside/internal/wire"
)

// A Host runs the commands that scripts call. It is usually the server.
type Host interface {
	// Do runs a command and returns its reply, encoded in RESP version proto (2 or 3, as set by redis.setresp).
	// Errors are returned as replies. Do must not modify or retain args, and the reply must stay valid until the
	// next call. A nil reply aborts the script with its context's error.
	Do(args [][]byte, proto int) (reply []byte)
	// Allowed reports whether the user may run the command. An error, as for an unknown command, is raised in the
	// script.
	Allowed(args [][]byte) (bool, error)
	// Log writes a message from redis.log to the server's log.
	Log(level int, text string)
}

// The flags of redis.set_repl.
const (
	replAOF     = 1
	replReplica = 2
)

// The levels of redis.log.
const (
	LogDebug = iota
	LogVerbose
	LogNotice
	LogWarning
)

func redisLibrary() library {
	return library{
		"call":  func(in *Interp, args []value) []value { return in.command(args, true) },
		"pcall": func(in *Interp, args []value) []value { return in.command(args, false) },
		"log":   redisLog, "setresp": redisSetResp, "sha1hex": redisSHA, "error_reply": redisError, "status_reply": redisStatus,
		"set_repl": redisSetRepl, "acl_check_cmd": redisACL,
		"breakpoint":         func(_ *Interp, args []value) []value { return return1(args, boolean(false)) },
		"debug":              func(*Interp, []value) []value { return nil },
		"replicate_commands": func(_ *Interp, args []value) []value { return return1(args, boolean(true)) },
	}
}

// command runs a Redis command through the Host and returns its reply as a Lua value. If raise is true, an error
// reply is raised (redis.call); otherwise it is returned (redis.pcall).
func (in *Interp) command(args []value, raise bool) []value {
	var v value
	words, errMsg := in.commandArgs(args)
	if errMsg != "" {
		v = tableOf(in.redisError(errMsg))
	} else {
		reply := in.host.Do(words, in.proto)
		clear(words)
		if reply == nil {
			in.raise(&luaError{fatal: cmp.Or(in.ctx.Err(), errStopped)})
		}
		raise = raise && reply[0] == '-'
		v, _ = in.readReply(reply)
	}
	if raise {
		in.throw(v)
	}
	return return1(args, v)
}

// commandSteps is the number of steps charged for a command, whose real cost the interpreter cannot know.
const commandSteps = 100

// commandArgs converts args to command arguments, which are valid until the next call. If args is empty or has a
// value that is not a string or number, it returns an error message instead.
func (in *Interp) commandArgs(args []value) (words [][]byte, errMsg string) {
	if len(args) == 0 {
		return nil, "Please specify at least one argument for this redis lib call"
	}
	if len(args) > cap(in.argBuf) {
		in.heap.charge(len(args) * sliceHeader)
		in.argBuf = make([][]byte, 0, max(len(args), 8))
	}
	words = in.argBuf[:0]
	in.argDigits = in.argDigits[:0]
	size := int64(0)
	for _, v := range args {
		switch {
		case v.bits == kindString:
			words = append(words, bytesOf(v.str().text))
			size += int64(len(v.str().text))
		case v.isNumber():
			from := len(in.argDigits)
			in.argDigits = appendArg(in.argDigits, v.float())
			words = append(words, in.argDigits[from:len(in.argDigits):len(in.argDigits)])
		default:
			clear(words)
			return nil, "Lua redis lib command arguments must be strings or integers"
		}
	}
	if size > int64(in.heap.limit) { // one string passed many times, which the host would copy each time
		clear(words)
		in.outOfMemory()
	}
	in.work -= commandSteps + len(args) + int(size/bytesPerStep) // polled when the reply is read
	return words, ""
}

// appendArg appends f as a command argument, with full precision instead of Lua's 14 digits.
func appendArg(b []byte, f float64) []byte {
	if f == 0 {
		return append(b, '0') // also for -0
	}
	return wire.AppendDouble(b, f)
}

// redisError returns the Lua error table {err = "CODE text"} for s. s is either "-CODE text" or a plain message,
// which gets the code ERR.
func (in *Interp) redisError(s string) *table {
	s = clip(s)
	code := "ERR"
	text := s
	if rest, ok := strings.CutPrefix(s, "-"); ok {
		text = rest
		if strings.Contains(rest, " ") {
			code, text, _ = strings.Cut(rest, " ")
		}
	}
	t := in.newTable(0, 1)
	t.setStr(nameErr, in.text(code+" "+strings.Trim(text, "\r\n")))
	return t
}

func redisLog(in *Interp, args []value) []value {
	if len(args) < 2 {
		in.throw(tableOf(in.redisError("redis.log() requires two arguments or more.")))
	}
	level, ok := in.toNumber(args[0])
	if !ok {
		in.throw(tableOf(in.redisError("First argument must be a number (log level).")))
	}
	if n := toInt(level); n < LogDebug || n > LogWarning {
		in.throw(tableOf(in.redisError("Invalid debug level.")))
	}
	var words []string
	size := 0
	for _, v := range args[1:] {
		if s, ok := toText(v); ok && size < maxMessage {
			words = append(words, clip(s))
			size += len(s) + 1
		}
	}
	in.spend(commandSteps + size/bytesPerStep)
	in.host.Log(int(level), clip(strings.Join(words, " ")))
	return nil
}

func redisSetResp(in *Interp, args []value) []value {
	if len(args) != 1 {
		in.throw(tableOf(in.redisError("redis.setresp() requires one argument.")))
	}
	f, _ := in.toNumber(args[0])
	if n := toInt(f); n != 2 && n != 3 {
		in.throw(tableOf(in.redisError("RESP version must be 2 or 3.")))
	}
	in.proto = int(f)
	return nil
}

func redisSHA(in *Interp, args []value) []value {
	if len(args) != 1 {
		in.throw(tableOf(in.redisError("wrong number of arguments")))
	}
	s, _ := toText(args[0])
	h := sha1.New()
	for s != "" {
		var head string
		head, s = in.nextSlice(s)
		h.Write(bytesOf(head))
	}
	var sum [sha1.Size]byte
	v, b := in.allocText(2 * sha1.Size)
	hex.Encode(b, h.Sum(sum[:0]))
	return return1(args, v)
}

func redisError(in *Interp, args []value) []value {
	if len(args) != 1 || args[0].bits != kindString {
		return return1(args, tableOf(in.redisError("wrong number or type of arguments")))
	}
	return return1(args, tableOf(in.redisError("-"+strings.TrimPrefix(in.cString(clip(args[0].str().text)), "-"))))
}

func redisStatus(in *Interp, args []value) []value {
	if len(args) != 1 || args[0].bits != kindString {
		return return1(args, tableOf(in.redisError("wrong number or type of arguments")))
	}
	return return1(args, in.singleFieldTable(constant("ok"), args[0]))
}

// singleFieldTable returns a new table that maps name to v.
func (in *Interp) singleFieldTable(name *str, v value) value {
	t := in.newTable(0, 1)
	t.setStr(name, v)
	return tableOf(t)
}

// redisSetRepl implements redis.set_repl. It validates its argument but has no other effect: a script's writes
// always go to the log and to replicas. Later writes may depend on any earlier one, so a log that omitted some
// writes could not be replayed.
func redisSetRepl(in *Interp, args []value) []value {
	if len(args) != 1 {
		in.throw(tableOf(in.redisError("redis.set_repl() requires one argument.")))
	}
	f, _ := in.toNumber(args[0])
	to := toInt(f)
	if to&^(replAOF|replReplica) != 0 {
		in.throw(tableOf(in.redisError("Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")))
	}
	return nil
}

func redisACL(in *Interp, args []value) []value {
	words, errMsg := in.commandArgs(args)
	allowed := false
	if errMsg == "" {
		var err error
		if allowed, err = in.host.Allowed(words); err != nil {
			errMsg = err.Error()
		}
		clear(words)
		in.spend(1)
	}
	if errMsg != "" {
		in.throw(tableOf(in.redisError(errMsg)))
	}
	return return1(args, boolean(allowed))
}
