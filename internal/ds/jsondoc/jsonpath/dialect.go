package jsonpath

import (
	"cmp"
	"errors"
	"strings"

	"github.com/residedb/reside/internal/ds/jsondoc"
)

// A Dialect selects the behavior of paths and commands where RedisJSON differs from RFC 9535. The differences are
// listed in store/resp/README.md, under "Redis's JSON dialect".
type Dialect uint8

// The dialects.
const (
	// Standard is RFC 9535, with the extensions in the package comment.
	Standard Dialect = iota
	// Redis is the behavior of Redis 8.8.
	Redis
	// Replay is like Redis, but for a command that Redis has already run. If its result there cannot be determined,
	// the command fails.
	Replay
)

// ErrPattern is returned in the dialect Replay for a regular expression that may have another meaning in Redis.
var ErrPattern = errors.New("the regular expression in its path may have another meaning in Redis")

// notInRedis records that the preceding syntax exists only in the dialect Standard.
func (p *parser) notInRedis(expected string) {
	p.portable = false
	if p.dialect != Standard {
		p.fail(expected + ", as Redis requires,")
	}
}

// testAsRedis evaluates the comparison x. It holds if it does for any pair of values, so never for a missing member.
// The exception is !=, which is the negation of ==.
func (e *evaluator) testAsRedis(x *expr, current jsondoc.Value) bool {
	left := x.args[0]
	right := x.args[1]
	if x.op == opRegexp && !redisSearches(x) {
		return false
	}
	isEquality := x.op == opEqual || x.op == opNotEqual
	found := e.anyValue(left, current, func(a jsondoc.Value) bool {
		return e.anyValue(right, current, func(b jsondoc.Value) bool {
			switch {
			case x.op == opRegexp:
				return e.holds(x, a, b, true, true)
			case !e.spend(int(min(a.Size(), b.Size()) / 24)):
				return false
			case isEquality && left.isQuery() && right.isQuery():
				return jsondoc.Equal(a, b, false)
			}
			return compareAsRedis(x.op, a, b)
		})
	})
	return found != (x.op == opNotEqual)
}

// compareAsRedis reports whether a and b are in the order that op requires. It treats != as ==.
func compareAsRedis(op operator, a, b jsondoc.Value) bool {
	var order int
	switch {
	case a.Kind() == b.Kind() && a.Kind() <= jsondoc.Int: // null and false have the bits of 0, and true those of 1
		order = cmp.Compare(a.Int(), b.Int())
	case a.Kind().IsNumber() && b.Kind().IsNumber():
		order = cmp.Compare(a.Float(), b.Float())
	case a.Kind() == jsondoc.String && b.Kind() == jsondoc.String:
		order = strings.Compare(a.Str(), b.Str())
	default:
		return false
	}
	switch op {
	case opLess:
		return order < 0
	case opLessEqual:
		return order <= 0
	case opGreater:
		return order > 0
	case opGreaterEqual:
		return order >= 0
	}
	return order == 0
}

// redisSearches reports whether x, which has the operator =~, can be true in Redis. Redis searches only the
// document's strings, and ignores a literal pattern that it had to unescape.
func redisSearches(x *expr) bool {
	pattern := x.args[1].value
	escaped := pattern.Kind() == jsondoc.String && strings.ContainsAny(pattern.Str(), `\"'`)
	return x.args[0].isQuery() && !escaped
}

// checkPattern makes the evaluation fail if it must have the result that Redis had, and pattern puts that in doubt.
func (e *evaluator) checkPattern(pattern string) {
	if e.dialect == Replay && !portablePattern(pattern) {
		e.err = ErrPattern
	}
}
