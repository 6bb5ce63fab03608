package lua

import (
	"cmp"
	"crypto/sha1"
	"encoding/hex"
	"math"
	"strconv"
	"strings"
	"unsafe"

	"github.com/residedb/reside/internal/wire"
)

// Host is what scripts call: the server, or what stands for it.
type Host interface {
	// Do runs a command and returns its reply, RESP of the given protocol, 2 or 3, which
	// redis.setresp chooses. An error is a reply too. The arguments must be neither changed
	// nor kept, and the reply stays as it is until the next call. nil ends the script, for the reason
	// that its context gives.
	Do(args [][]byte, proto int) (reply []byte)
	// Allowed tells whether the user may run a command, and whether there is such a one.
	Allowed(args [][]byte) (allowed, known bool)
	// Log is for the server's log.
	Log(level int, text string)
}

// What redis.set_repl takes.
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
		"breakpoint":         func(_ *Interp, args []value) []value { return give(args, boolean(false)) },
		"debug":              func(*Interp, []value) []value { return nil },
		"replicate_commands": func(_ *Interp, args []value) []value { return give(args, boolean(true)) },
	}
}

// command is redis.call, which raises an error, and redis.pcall, which returns it.
func (in *Interp) command(args []value, raise bool) []value {
	var v value
	words, wrong := in.words(args)
	if wrong != "" {
		v = tableOf(in.redisError(wrong))
	} else {
		reply := in.host.Do(words, in.proto)
		if reply == nil {
			in.raise(&thrown{final: cmp.Or(in.ctx.Err(), errStopped)})
		}
		raise = raise && reply[0] == '-'
		v, _ = in.read(reply)
	}
	if raise {
		in.throw(v)
	}
	return give(args, v)
}

// words are the arguments as bytes, borrowed until the next call, or what is wrong with them.
func (in *Interp) words(args []value) (words [][]byte, wrong string) {
	if len(args) == 0 {
		return nil, "Please specify at least one argument for this redis lib call"
	}
	words, in.digits = in.argBuf[:0], in.digits[:0]
	for _, v := range args {
		switch {
		case v.n == kindString:
			s := v.str().s
			words = append(words, unsafe.Slice(unsafe.StringData(s), len(s)))
		case v.isNumber():
			from := len(in.digits)
			in.digits = appendArg(in.digits, v.float())
			words = append(words, in.digits[from:len(in.digits):len(in.digits)])
		default:
			return nil, "Lua redis lib command arguments must be strings or integers"
		}
	}
	in.argBuf = words
	return words, ""
}

// appendArg appends a number as commands get it: all of its digits, where Lua prints 14.
func appendArg(b []byte, f float64) []byte {
	if math.Abs(f) <= math.MaxInt64/2 && f == math.Trunc(f) {
		return strconv.AppendInt(b, int64(f), 10)
	}
	return wire.AppendDouble(b, f)
}

// redisError is the table that stands for an error: "-CODE text", or a text without a code.
func (in *Interp) redisError(s string) *table {
	code, text := "ERR", s
	if rest, ok := strings.CutPrefix(s, "-"); ok {
		if text = rest; strings.Contains(rest, " ") {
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
	level, ok := toNumber(args[0])
	if !ok {
		in.throw(tableOf(in.redisError("First argument must be a number (log level).")))
	}
	if n := toInt(level); n < LogDebug || n > LogWarning {
		in.throw(tableOf(in.redisError("Invalid debug level.")))
	}
	var words []string
	for _, v := range args[1:] {
		if s, ok := toText(v); ok {
			words = append(words, s)
		}
	}
	in.host.Log(int(level), strings.Join(words, " "))
	return nil
}

func redisSetResp(in *Interp, args []value) []value {
	if len(args) != 1 {
		in.throw(tableOf(in.redisError("redis.setresp() requires one argument.")))
	}
	f, _ := toNumber(args[0])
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
	sum := sha1.Sum([]byte(s))
	return give(args, in.text(hex.EncodeToString(sum[:])))
}

func redisError(in *Interp, args []value) []value {
	if len(args) != 1 || args[0].n != kindString {
		return give(args, tableOf(in.redisError("wrong number or type of arguments")))
	}
	return give(args, tableOf(in.redisError("-"+strings.TrimPrefix(cString(args[0].str().s), "-"))))
}

func redisStatus(in *Interp, args []value) []value {
	if len(args) != 1 || args[0].n != kindString {
		return give(args, tableOf(in.redisError("wrong number or type of arguments")))
	}
	return give(args, in.single(constant("ok"), args[0]))
}

// single is a table of one field.
func (in *Interp) single(name *str, v value) value {
	t := in.newTable(0, 1)
	t.setStr(name, v)
	return tableOf(t)
}

// redisSetRepl only checks its argument. A log that lacked some writes could not be replayed, as later ones build on them.
func redisSetRepl(in *Interp, args []value) []value {
	if len(args) != 1 {
		in.throw(tableOf(in.redisError("redis.set_repl() requires one argument.")))
	}
	f, _ := toNumber(args[0])
	to := toInt(f)
	if to&^(replAOF|replReplica) != 0 {
		in.throw(tableOf(in.redisError("Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")))
	}
	return nil
}

func redisACL(in *Interp, args []value) []value {
	words, wrong := in.words(args)
	allowed := false
	if wrong == "" {
		var known bool
		if allowed, known = in.host.Allowed(words); !known {
			wrong = "Invalid command passed to redis.acl_check_cmd()"
		}
	}
	if wrong != "" {
		in.throw(tableOf(in.redisError(wrong)))
	}
	return give(args, boolean(allowed))
}
