package miniredis

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/store/redistest/standin"
)

// Errors of direct calls, with Redis's texts.
var (
	// ErrKeyNotFound is the error of a key that has to be there and is not.
	ErrKeyNotFound = errors.New("ERR no such key")
	// ErrWrongType is the error of a key of another type.
	ErrWrongType = errors.New("WRONGTYPE Operation against a key holding the wrong kind of value")
	// ErrNotValidHllValue is the error of a key that is no HyperLogLog.
	ErrNotValidHllValue = errors.New("WRONGTYPE Key is not a valid HyperLogLog string value.")
	// ErrIntValueError is the error of adding to what is no integer.
	ErrIntValueError = errors.New("ERR value is not an integer or out of range")
	// ErrIntValueOverflowError is the error of a sum beyond 64 bits.
	ErrIntValueOverflowError = errors.New("ERR increment or decrement would overflow")
	// ErrFloatValueError is the error of adding to what is no number.
	ErrFloatValueError = errors.New("ERR value is not a valid float")
)

// sentinel is the error above that an error reply stands for, or else itself.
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

// RedisDB is one database, for direct calls. Those that return an error return ErrWrongType for a key of another type.
type RedisDB struct {
	backend *standin.Backend
	number  string
}

// DB is a database, from 0 to 255. It panics for another number.
func (m *Miniredis) DB(i int) *RedisDB {
	if i < 0 || i >= standin.Databases {
		panic(fmt.Sprintf("miniredis: database %d is out of range 0 to %d", i, standin.Databases-1))
	}
	return &RedisDB{m.backend, strconv.Itoa(i)}
}

// Select chooses the database of the fake's direct calls. It panics as DB does.
func (m *Miniredis) Select(i int) {
	m.DB(i)
	m.selected.Store(int64(i))
}

func (m *Miniredis) db() *RedisDB { return m.DB(int(m.selected.Load())) }

// tx is the transaction of a direct call. After its first error it runs nothing more, and replies are empty.
type tx struct {
	run standin.Do
	err error
}

// direct calls f in a transaction.
func direct[T any](db *RedisDB, f func(*tx) T) (result T, err error) {
	var t tx
	if err := db.backend.Direct(func(do standin.Do) {
		t.run = do
		t.do("SELECT", db.number)
		if r := f(&t); t.err == nil {
			result = r
		}
	}); err != nil {
		return result, err
	}
	return result, t.err
}

// directOrZero is direct for calls that have the zero value in place of an error.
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

// doKey runs a command on a key and some values.
func (t *tx) doKey(name, key string, values []string) reply {
	return t.do(name, append([]string{key}, values...)...)
}

// kind is the type of a key as RedisDB.Type names it.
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

// checkType fails if the key is of another type.
func (t *tx) checkType(key, kind string) *tx {
	if is := t.kind(key); is != "" && is != kind {
		t.err = ErrWrongType
	}
	return t
}

// mustExist fails if the key is not there.
func (t *tx) mustExist(key string) *tx {
	if t.do("EXISTS", key).int() == 0 && t.err == nil {
		t.err = ErrKeyNotFound
	}
	return t
}

// reply is what a command returns. Its methods give the zero value where there is none.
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

// ttl is 0 for what is missing or does not expire.
func (r reply) ttl() time.Duration { return time.Duration(max(r.float(), 0)) * time.Millisecond }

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

// formatTTL rounds up to milliseconds, one at least: nothing expires before time is moved.
func formatTTL(d time.Duration) string { return strconv.FormatInt((max(d, 1)-1).Milliseconds()+1, 10) }
