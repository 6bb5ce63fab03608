package miniredis

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/store/redistest/standin"
)

// Errors returned by direct calls. Their texts are those of Redis.
var (
	// ErrKeyNotFound is returned when a required key does not exist.
	ErrKeyNotFound = errors.New("ERR no such key")
	// ErrWrongType is returned when a key holds a different type.
	ErrWrongType = errors.New("WRONGTYPE Operation against a key holding the wrong kind of value")
	// ErrNotValidHllValue is returned when a key does not hold a HyperLogLog.
	ErrNotValidHllValue = errors.New("WRONGTYPE Key is not a valid HyperLogLog string value.")
	// ErrIntValueError is returned when the value to increment is not an integer.
	ErrIntValueError = errors.New("ERR value is not an integer or out of range")
	// ErrIntValueOverflowError is returned when an increment would overflow 64 bits.
	ErrIntValueOverflowError = errors.New("ERR increment or decrement would overflow")
	// ErrFloatValueError is returned when the value to increment is not a number.
	ErrFloatValueError = errors.New("ERR value is not a valid float")
)

// sentinel returns the exported error variable that corresponds to the error reply err, or err itself if there is
// none.
func sentinel(err error) error {
	switch err.Error() {
	case ErrWrongType.Error():
		return ErrWrongType
	case ErrNotValidHllValue.Error():
		return ErrNotValidHllValue
	case ErrIntValueError.Error(), "ERR hash value is not an integer":
		return ErrIntValueError
	case ErrIntValueOverflowError.Error():
		return ErrIntValueOverflowError
	case ErrFloatValueError.Error(), "ERR hash value is not a float":
		return ErrFloatValueError
	}
	return err
}

// A RedisDB gives direct access to one database. Methods that return an error return ErrWrongType if the key holds
// a different type.
type RedisDB struct {
	backend *standin.Backend
	number  string
}

// DB returns database i. It panics unless i is between 0 and 255.
func (m *Miniredis) DB(i int) *RedisDB {
	if i < 0 || i >= standin.Databases {
		panic(fmt.Sprintf("miniredis: database %d is out of range 0 to %d", i, standin.Databases-1))
	}
	return &RedisDB{m.backend, strconv.Itoa(i)}
}

// Select selects database i for the direct calls on m. It panics unless i is between 0 and 255.
func (m *Miniredis) Select(i int) {
	m.DB(i)
	m.selected.Store(int64(i))
}

func (m *Miniredis) db() *RedisDB { return m.DB(int(m.selected.Load())) }

// A tx is the transaction of a direct call. After the first error it skips all commands and returns empty replies.
type tx struct {
	run standin.Do
	err error
}

// direct calls f in a transaction on db. It returns the result of f, or the first error of a command that f ran.
func direct[T any](db *RedisDB, f func(*tx) T) (result T, err error) {
	var t tx
	if err := db.backend.Direct(func(do standin.Do) {
		t.run = do
		t.do("SELECT", db.number)
		r := f(&t)
		if t.err == nil {
			result = r
		}
	}); err != nil {
		return result, err
	}
	return result, t.err
}

// directOrZero calls f in a transaction on db and returns its result, or the zero value if a command fails.
func directOrZero[T any](db *RedisDB, f func(*tx) T) T {
	result, _ := direct(db, f)
	return result
}

func (t *tx) do(name string, args ...string) reply {
	if t.err != nil {
		return reply{}
	}
	v, err := t.run(append([]string{name}, args...)...)
	if err != nil {
		t.err = sentinel(err)
	}
	return reply{v}
}

// doKey runs the named command with key and values as its arguments.
func (t *tx) doKey(name, key string, values []string) reply {
	return t.do(name, append([]string{key}, values...)...)
}

// kind returns the type of key as TYPE does, except that it returns "hll" for a HyperLogLog and "" for a missing
// key.
func (t *tx) kind(key string) string {
	switch kind := t.do("TYPE", key).text(); {
	case kind == "none":
		return ""
	case kind == "string" && strings.TrimRight(t.do("GETRANGE", key, "0", "7").text(), "\x00\x01") == "HYLL" && t.do("STRLEN", key).int() > 16:
		return "hll"
	default:
		return kind
	}
}

// checkType fails the transaction with ErrWrongType if key exists and its type is not kind. It returns t for
// chaining.
func (t *tx) checkType(key, kind string) *tx {
	if actual := t.kind(key); actual != "" && actual != kind {
		t.err = ErrWrongType
	}
	return t
}

// mustExist fails the transaction with ErrKeyNotFound if key does not exist. It returns t for chaining.
func (t *tx) mustExist(key string) *tx {
	if t.do("EXISTS", key).int() == 0 && t.err == nil {
		t.err = ErrKeyNotFound
	}
	return t
}

// A reply is a decoded command reply. Its methods return the zero value for a null reply.
type reply struct{ value any }

func (r reply) text() string {
	if r.value == nil {
		return ""
	}
	return fmt.Sprint(r.value)
}

func (r reply) int() int {
	n, _ := r.value.(int)
	return n
}

func (r reply) float() float64 {
	f, _ := strconv.ParseFloat(r.text(), 64)
	return f
}

// ttl converts a PTTL or HPTTL reply to a duration. It returns 0 if the key or field is missing or has no TTL.
func (r reply) ttl() time.Duration {
	const longest = math.MaxInt64 / time.Millisecond
	return time.Duration(min(max(r.float(), 0), float64(longest))) * time.Millisecond
}

func (r reply) at(i int) reply {
	if list, _ := r.value.([]any); i < len(list) {
		return reply{list[i]}
	}
	return reply{}
}

func (r reply) texts() []string { return each(r, reply.text) }

func each[T any](r reply, f func(reply) T) (list []T) {
	values, _ := r.value.([]any)
	for _, v := range values {
		list = append(list, f(reply{v}))
	}
	return list
}

func formatFloat(f float64) string { return strconv.FormatFloat(f, 'g', -1, 64) }

// formatTTL formats d in milliseconds, rounded up and at least 1, so that nothing expires until the clock is
// advanced.
func formatTTL(d time.Duration) string { return strconv.FormatInt((max(d, 1)-1).Milliseconds()+1, 10) }
