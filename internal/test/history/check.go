package history

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// An Operation is a call that succeeded or may have. A call that is known to have had no effect is not recorded.
type Operation struct {
	Call
	Start, End int64 // on one monotonic clock
	Result     string
	Unknown    bool // the call may take effect at any time after Start, or never
}

// apply returns the state of the key after the call, and the call's result.
func (c Call) apply(state string) (next, result string) {
	n, _ := strconv.ParseInt(state, 10, 64)
	switch c.Kind {
	case Set:
		n = c.Arg
	case Incr, Script, Update:
		n += c.Arg
	case Push:
		next = strings.TrimSpace(state + " " + strconv.FormatInt(c.Arg, 10))
		return next, strconv.Itoa(strings.Count(next, " ") + 1)
	case Pop:
		result, next, _ = strings.Cut(state, " ")
		return next, result
	case Range:
		return state, state
	}
	next = strconv.FormatInt(n, 10)
	return next, next
}

var model = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		op := input.(*Operation)
		next, result := op.apply(state.(string))
		return op.Unknown || result == op.Result, next
	},
}

// Check returns an error, with the operations of a key, unless all operations are shown to be linearizable.
func Check(ops []Operation) error {
	byKey := map[string][]porcupine.Operation{}
	for _, op := range ops {
		if op.Unknown {
			op.End = math.MaxInt64
		}
		byKey[op.Key] = append(byKey[op.Key], porcupine.Operation{Input: &op, Call: op.Start, Return: op.End})
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		if verdict := porcupine.CheckOperationsTimeout(model, byKey[key], 2*time.Minute); verdict != porcupine.Ok {
			var list strings.Builder
			for _, op := range byKey[key] {
				fmt.Fprintf(&list, "\n%+v", op.Input)
			}
			return fmt.Errorf("linearizability of key %q: %s%s", key, verdict, &list)
		}
	}
	return nil
}
