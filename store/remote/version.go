package remote

import (
	"bytes"
	"encoding/binary"
	"regexp"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/replay"
	"github.com/residedb/reside/internal/command/reply"
)

// This file explains the errors of a Redis that is older than 7.0. Such a server is accepted, because many calls work.
//
// The explanation becomes part of the error reply as soon as that arrives. Scripts and transactions build their errors
// from replies, so an explanation that wrapped the error would not reach all callers.

// An oldVersion is the version of a Redis before 7.0, such as "6.2.6". It is empty for any other server.
type oldVersion string

var (
	versionBefore7 = regexp.MustCompile(`^[1-6]\.\d+\.\d+$`)
	versionInInfo  = regexp.MustCompile(`\nredis_version:(\S+)`)
)

// askOldVersion returns the version of a server that is too old. hello is its reply to HELLO, or null if it has refused
// that command. ask sends a command to it.
func askOldVersion(hello reply.Value, ask func(...string) (reply.Value, error)) oldVersion {
	version := field(hello, "version").Text
	if len(hello.Elems) == 0 { // Redis 5, or a proxy
		info, _ := ask("INFO", "server")
		if match := versionInInfo.FindSubmatch(info.Text); match != nil {
			version = match[1]
		}
	}
	if !versionBefore7.Match(version) {
		return ""
	}

	// Other servers may report an old version, but have the commands of 7.0. They complain that the key is missing.
	_, err := ask("PEXPIRETIME")
	if refusal, _ := errorReply(err); !bytes.HasPrefix(refusal.Text, []byte("ERR unknown command")) {
		return ""
	}
	return oldVersion(version)
}

// before62 reports whether the server also lacks the options that Redis 6.2 has added.
func (o oldVersion) before62() bool { return o != "" && !strings.HasPrefix(string(o), "6.2.") }

// rejection matches the replies to a command, an option or a Lua feature that the server lacks. A script's own errors
// have a position instead of the code ERR.
var rejection = regexp.MustCompile(`^(ERR Error running script \(call to \w+\): @user_script:\d+: )?ERR (` +
	`[Uu]nknown (sub)?command|syntax error|wrong number of arguments|unsupported unit|` +
	`Unknown Redis command|Wrong number of args)|` +
	`^ERR Error running script .*: (Unknown Redis command called from Lua script|` +
	`Wrong number of args calling Redis command From Lua script|attempt to call field 'acl_check_cmd' .*)\s*$`)

// lacks reports whether text, the error reply to the command args, may be due to the server's version.
func (o oldVersion) lacks(args [][]byte, text string) bool {
	if rejection.MatchString(text) {
		return true
	}

	// The server takes some new options for a malformed number or ID, so the reply alone does not tell.
	if o.newSyntax(args) != "" {
		return strings.HasPrefix(text, "ERR ") && !strings.HasPrefix(text, "ERR DUMP payload")
	}
	exclusiveID := strings.Contains(text, "ERR Invalid stream ID")
	lexRange := strings.Contains(text, "ERR value is not an integer") && hasAny(args, "bylex")
	return o.before62() && (exclusiveID || lexRange)
}

// These match the error of a command in a script, if the script has raised it or has returned it.
var (
	raisedError = regexp.MustCompile(
		`^ERR Error running script \(call to f_(\w+)\): @user_script:(\d+): (?:@user_script: \d+: -)?([A-Z]{3,} .*?)\s*$`)
	returnedError = regexp.MustCompile(`^(\w+ )?@user_script: \d+: -([A-Z]{3,} .*?)\s*$`)
)

// modernize rewrites the error reply of a script as Redis 7 would send it, with the code of the failed command first.
func modernize(text []byte) []byte {
	text = returnedError.ReplaceAll(text, []byte("${1}${2}"))
	return raisedError.ReplaceAll(text, []byte("$3 script: $1, on @user_script:$2."))
}

// explain adds the versions to v, the reply to the command args, if that is an error which may be due to them. It gives
// any other error the form that it has in later versions.
func (o oldVersion) explain(args [][]byte, v *reply.Value) {
	if o == "" || !isError(*v) {
		return
	}
	if !o.lacks(args, string(v.Text)) {
		v.Text = modernize(v.Text)
		return
	}

	// The note precedes the parts that command.ParseError drops.
	text := string(v.Text)
	cause := command.TrimScriptPosition(text)
	position := text[len(cause):]
	cause, _, _ = strings.Cut(cause, ", with args beginning with: ")
	v.Text = []byte(strings.TrimSpace(cause) + " (" + command.OldServerNote(string(o)) + ")" + position)
}

// refuse returns an error reply if the server would reject one of commands only during EXEC, when it runs the others
// nevertheless. Otherwise it returns null.
func (o oldVersion) refuse(commands [][][]byte) reply.Value {
	if o == "" {
		return reply.Value{}
	}
	for _, args := range commands {
		if syntax := o.newSyntax(args); syntax != "" {
			text := "ERR " + syntax + " is not supported (" + command.OldServerNote(string(o)) + ")"
			return reply.Value{Kind: reply.Error, Text: []byte(text)}
		}
	}
	return reply.Value{}
}

// newSyntax describes the part of a command that the server lacks, or returns "". It covers the forms that Reside
// sends, except new commands and new numbers of arguments, which a server rejects before EXEC.
func (o oldVersion) newSyntax(args [][]byte) string {
	if len(args) < 3 {
		return ""
	}
	before62 := o.before62()
	switch strings.ToUpper(string(args[0])) {
	case "EVAL":
		if bytes.HasPrefix(args[1], []byte("#!")) {
			return "a script with a shebang"
		}
	case "GEOADD":
		if before62 && hasAny(args[2:3], "nx", "xx", "ch") {
			return "GEOADD with NX, XX or CH"
		}
	case "RESTORE":
		const newestFormat = 9
		if len(args) > 3 && formatOfDump(args[3]) > newestFormat {
			return "RESTORE of a value in a newer RDB format"
		}
	case "SET":
		if before62 && hasAny(args[3:], "get", "exat", "pxat") {
			return "SET with GET, EXAT or PXAT"
		}
		if hasAny(args[3:], "nx") && hasAny(args[3:], "get") {
			return "SET with NX and GET"
		}
	case "XADD", "XTRIM":
		if before62 && hasAny(args[2:3], "nomkstream", "minid") {
			return "XADD or XTRIM with NOMKSTREAM or MINID"
		}
	case "XGROUP":
		if before62 && hasAny(args[1:2], "createconsumer") {
			return "XGROUP CREATECONSUMER"
		}
		if len(args) > 5 && hasAny(args[5:], "entriesread") {
			return "XGROUP with ENTRIESREAD"
		}
	case "ZADD":
		for _, word := range args[2:] {
			if before62 && isAny(word, "gt", "lt") {
				return "ZADD with GT or LT"
			}
			if !isAny(word, "nx", "xx", "ch", "incr") {
				break // a member may have any name
			}
		}
	case "ZRANGE":
		if before62 && len(args) > 4 && hasAny(args[4:], "byscore", "bylex", "rev") {
			return "ZRANGE with BYSCORE, BYLEX or REV"
		}
	}
	return ""
}

// formatOfDump returns the RDB version of a reply to DUMP, which precedes its checksum, or 0 if payload is too short.
func formatOfDump(payload []byte) uint16 {
	const footer = 2 + 8
	if len(payload) < footer {
		return 0
	}
	return binary.LittleEndian.Uint16(payload[len(payload)-footer:])
}

// isAny reports whether word is one of the keywords, which are in lower case.
func isAny(word []byte, keywords ...string) bool {
	return slices.ContainsFunc(keywords, func(keyword string) bool { return replay.Is(word, keyword) })
}

func hasAny(words [][]byte, keywords ...string) bool {
	return slices.ContainsFunc(words, func(word []byte) bool { return isAny(word, keywords...) })
}
