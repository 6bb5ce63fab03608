package replay

import (
	"bytes"
	"context"
	"slices"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
)

// This file expands the commands that move several elements to another key, and Valkey's MOVE REPLACE. Their blocking
// forms are never propagated.

// movesElements reports whether argv is LMOVEM, ZMOVE or ZMOVEMEMBER, and has its two keys and another argument.
func movesElements(argv [][]byte) bool {
	return len(argv) > 3 && (Is(argv[0], "lmovem") || Is(argv[0], "zmove") || Is(argv[0], "zmovemember"))
}

func isMoveReplace(argv [][]byte) bool {
	return len(argv) == 4 && Is(argv[0], "move") && Is(argv[3], "replace")
}

// A sequence runs the parts of an expanded command. After an error it runs no more.
type sequence struct {
	ctx context.Context
	run *Runner
	tx  *engine.Tx
	err error
}

// do runs a command whose reply is an integer or a flat array, and returns that integer's text or the array's elements.
// A null element is nil.
func (s *sequence) do(name string, args ...[]byte) (reply [][]byte) {
	if s.err == nil {
		s.err = s.run.Do(s.ctx, s.tx, append([][]byte{[]byte(name)}, args...))
	}
	if s.err != nil {
		return nil
	}
	const crlf = "\r\n"
	for rest := bytes.Clone(s.run.Reply()); len(rest) > 0; {
		var line []byte
		line, rest, _ = bytes.Cut(rest, []byte(crlf))
		switch n, _ := arg.ParseInt(line[1:]); {
		case line[0] == '*':
		case line[0] != '$':
			reply = append(reply, line[1:])
		case n < 0:
			reply = append(reply, nil)
		default:
			reply = append(reply, rest[:n])
			rest = rest[int(n)+len(crlf):]
		}
	}
	return reply
}

// each runs a command on key with the given elements, unless there are none.
func (s *sequence) each(name string, key []byte, elements [][]byte) [][]byte {
	if len(elements) == 0 {
		return nil
	}
	return s.do(name, append([][]byte{key}, elements...)...)
}

// move runs a command for which movesElements or isMoveReplace is true.
func (r *Runner) move(ctx context.Context, tx *engine.Tx, argv [][]byte) error {
	s := &sequence{ctx: ctx, run: r, tx: tx}
	valid := true
	switch {
	case Is(argv[0], "lmovem"):
		valid = s.lmovem(argv)
	case Is(argv[0], "zmove"):
		valid = s.zmove(argv)
	case Is(argv[0], "zmovemember"):
		valid = s.zmoveMember(argv)
	default:
		source := r.db
		s.do("SELECT", argv[2])
		if r.db != source {
			s.do("DEL", argv[1])
		}
		r.db = source
		s.do("MOVE", argv[1], argv[2])
	}
	if !valid {
		return arg.ErrSyntax
	}
	return s.err
}

// Pop returns the command that changes the source key as the LMOVEM or ZMOVE command argv does. It returns nil if that
// would take more than one command, or if argv is malformed.
func Pop(argv [][]byte) [][]byte {
	var name string
	countAt := 6
	switch isList, isZSet := Is(argv[0], "lmovem"), Is(argv[0], "zmove"); {
	case !movesElements(argv):
		return nil
	case isList && Is(argv[3], "left"):
		name = "LPOP"
	case isList && Is(argv[3], "right"):
		name = "RPOP"
	case isZSet && Is(argv[3], "min"):
		name, countAt = "ZPOPMIN", 5
	case isZSet && Is(argv[3], "max"):
		name, countAt = "ZPOPMAX", 5
	default:
		return nil
	}
	count := []byte("1")
	if len(argv) > countAt {
		count = argv[countAt]
	}
	return [][]byte{[]byte(name), argv[1], count}
}

// lmovem runs LMOVEM source destination LEFT|RIGHT LEFT|RIGHT [COUNT|EXACTLY n OBO|BULK], and reports whether it is
// well-formed. EXACTLY needs no check, because it held on the server.
func (s *sequence) lmovem(argv [][]byte) bool {
	pop := Pop(argv)
	if pop == nil || (len(argv) != 5 && len(argv) != 8) {
		return false
	}
	source, dest := argv[1], argv[2]
	push := "RPUSH"
	if Is(argv[4], "left") {
		push = "LPUSH"
	}

	// The destination is checked first, so that a wrong type loses no elements. If it is also the source, the pop may
	// delete it together with its TTL.
	s.do("LLEN", dest)
	deadline := s.do("PEXPIRETIME", dest)
	elements := s.do(string(pop[0]), pop[1:]...)

	// Pushing the elements one by one at the end from which they came would reverse them.
	if len(argv) == 8 && Is(argv[7], "bulk") && bytes.EqualFold(argv[3], argv[4]) {
		slices.Reverse(elements)
	}
	s.each(push, dest, elements)
	if s.err == nil && bytes.Equal(source, dest) && deadline[0][0] != '-' {
		s.do("PEXPIREAT", dest, deadline[0])
	}
	return true
}

// zmove runs ZMOVE source destination MIN|MAX|(BYSCORE min max) [COUNT n], and reports whether it is well-formed.
func (s *sequence) zmove(argv [][]byte) bool {
	source, dest := argv[1], argv[2]
	s.do("ZCARD", dest)
	if pop := Pop(argv); pop != nil {
		if !bytes.Equal(source, dest) {
			s.add(dest, s.do(string(pop[0]), pop[1:]...))
		}
		return true
	}
	if !Is(argv[3], "byscore") || (len(argv) != 6 && len(argv) != 8) {
		return false
	}
	args := [][]byte{source, argv[4], argv[5], []byte("WITHSCORES")}
	if len(argv) == 8 {
		args = append(args, []byte("LIMIT"), []byte("0"), argv[7])
	}
	s.transfer(source, dest, s.do("ZRANGEBYSCORE", args...))
	return true
}

// zmoveMember runs ZMOVEMEMBER source destination [NX|XX] MEMBERS n member ..., and reports whether it is well-formed.
// The condition applies to each member.
func (s *sequence) zmoveMember(argv [][]byte) bool {
	source, dest := argv[1], argv[2]
	members, options, ok := cutMembers(argv[3:])
	if !ok || len(options) > 1 || (len(options) == 1 && !isCondition(options[0])) {
		return false
	}
	scores := s.each("ZMSCORE", source, members)
	existing := s.each("ZMSCORE", dest, members)
	var pairs [][]byte
	for i, old := range existing {
		allowed := len(options) == 0 || Is(options[0], "xx") == (old != nil)
		if allowed && scores[i] != nil {
			pairs = append(pairs, members[i], scores[i])
		}
	}
	s.transfer(source, dest, pairs)
	return true
}

// transfer moves members to another sorted set. pairs has each member followed by its score.
func (s *sequence) transfer(source, dest []byte, pairs [][]byte) {
	if bytes.Equal(source, dest) {
		return
	}
	var members [][]byte
	for pair := range slices.Chunk(pairs, 2) {
		members = append(members, pair[0])
	}
	s.each("ZREM", source, members)
	s.add(dest, pairs)
}

// add adds members to a sorted set. It reverses pairs, which has each member followed by its score.
func (s *sequence) add(key []byte, pairs [][]byte) {
	slices.Reverse(pairs)
	s.each("ZADD", key, pairs)
}
