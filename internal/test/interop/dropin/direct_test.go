package dropin

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	original "github.com/alicebob/miniredis/v2"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/miniredis"
)

var (
	noon = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	keys = []string{"none", "text", "number", "most", "list", "set", "one", "hash", "zset", "stream", "hll"}

	fixture = [][]any{
		{"SetTime", noon}, {"Select", 20}, {"Set", "text", strings.Repeat("long\n", 20)}, {"Set", "number", "7"}, {"Set", "most", "9223372036854775807"},
		{"Push", "list", "b", "a", "c"}, {"SetAdd", "set", "c", "a", "b"}, {"SetAdd", "one", "a"}, {"HSet", "hash", "b", "x", "a", "1", "c", "2"},
		{"ZAdd", "zset", 2.5, "a"}, {"ZAdd", "zset", -1.0, "b"}, {"XAdd", "stream", "", []string{"f", "v"}}, {"PfAdd", "hll", "a", "b"},
		{"SetTTL", "number", time.Minute}, {"SetTTL", "list", time.Hour}, {"HExpire", "hash", "c", time.Minute},
	}

	// notDirect lists the methods that other tests cover.
	notDirect = strings.Fields(`Addr Host Port Close Dial Restart Start StartAddr StartAddrTLS StartTLS Server DB Lock TryLock Unlock NewSubscriber
		CommandCount CurrentConnectionCount TotalConnectionCount Dump`)
)

// fakeT records whether a Check method reported a failure.
type fakeT struct{ failed bool }

func (*fakeT) Helper()                 {}
func (v *fakeT) Errorf(string, ...any) { v.failed = true }

// call calls the method of m named by line[0] with the remaining arguments, and returns its results as text.
func call(m any, line ...any) (shown string) {
	var in []reflect.Value
	var test fakeT
	for _, a := range line[1:] {
		if a == nil {
			a = &test
		}
		in = append(in, reflect.ValueOf(a))
	}
	for _, out := range reflect.ValueOf(m).MethodByName(line[0].(string)).Call(in) {
		if err, ok := reflect.TypeAssert[error](out); ok {
			shown += fmt.Sprint(err, slices.Index(sentinels, err)%(len(sentinels)/2))
		} else {
			shown += fmt.Sprintf("%#v ", out)
		}
	}
	return fmt.Sprint(shown, test.failed)
}

var sentinels = []error{
	original.ErrKeyNotFound, original.ErrWrongType, original.ErrNotValidHllValue, original.ErrIntValueError, original.ErrIntValueOverflowError, original.ErrFloatValueError,
	miniredis.ErrKeyNotFound, miniredis.ErrWrongType, miniredis.ErrNotValidHllValue, miniredis.ErrIntValueError, miniredis.ErrIntValueOverflowError, miniredis.ErrFloatValueError,
}

// callFor builds the arguments of call for method m. The first string parameter receives key, and the others
// receive word.
func callFor(m reflect.Method, key, word string) []any {
	line := []any{m.Name}
	for i := 1; i < m.Type.NumIn(); i++ {
		switch in := m.Type.In(i).String(); {
		case in == "string":
			line, key = append(line, key), word
		case in == "[]string" && m.Type.IsVariadic():
			line = append(line, key, "b", "c", "new")[:len(line)+2+len(word)%2]
		default:
			line = append(line, map[string]any{
				"int": 20, "float64": 1.5, "bool": true, "time.Duration": time.Minute, "time.Time": noon.Add(time.Hour), "[]string": []string{"f", word},
			}[in])
		}
	}
	return line
}

// differs reports whether the README documents this call as behaving differently from miniredis.
func differs(method, key, word string) bool {
	return method == "SRandMember" && key == "set" || method == "SetTTL" && key == "none" ||
		method == "XAdd" && word != "" || (method == "IncrByFloat" || method == "Incrfloat") && key == "most"
}

// TestSameDirectCalls calls every method on a key of every type, and compares the results and the final state with
// miniredis.
func TestSameDirectCalls(t *testing.T) {
	methods := reflect.TypeFor[*original.Miniredis]()
	for m := range methods.Methods() {
		if slices.Contains(notDirect, m.Name) {
			continue
		}
		t.Run(m.Name, func(t *testing.T) {
			for _, key := range keys {
				for _, word := range []string{"a", "b", ""} {
					if line := callFor(m, key, word); !differs(m.Name, key, word) {
						require.Equal(t, outcome(original.NewMiniRedis(), key, line), outcome(miniredis.NewMiniRedis(), key, line), "%#v", line)
					}
				}
			}
		})
	}
}

func outcome(m fake, key string, line []any) []string {
	for _, prepare := range fixture {
		call(m, prepare...)
	}
	seen := []string{call(m, line...), call(m, "Keys"), call(m, "TTL", key), call(m, "HTTL", key, "a")}
	for _, k := range m.Keys() {
		if m.Type(k) == "hll" { // the encodings differ
			seen = append(seen, call(m, "PfCount", k), call(m, "Del", k))
		}
	}
	return append(seen, strings.Split(m.Dump(), "\n")...)
}
