package command

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/ds/jsondoc"
	"github.com/residedb/reside/internal/ds/jsondoc/jsonpath"
	"github.com/residedb/reside/internal/engine/event"
)

// This file has the differences between the dialects of the JSON commands, other than those of their paths.

// JSONArgsOf returns the arguments of c if it is a call of a JSON command, and otherwise nil.
func JSONArgsOf(c Call) *JSONArgs {
	if keyed, ok := c.(*keyedCall); ok {
		args, _ := keyed.args.(*JSONArgs)
		return args
	}
	return nil
}

// SetDialect sets the dialect in which the call runs. Decoding resets it to jsonpath.Standard.
func (a *JSONArgs) SetDialect(d jsonpath.Dialect) { a.dialect = d }

// order returns the indexes of matches in the order in which the command changes them, or nil for their own order.
// Redis starts with the deepest if the command moves elements, so that no match moves before it is changed.
func (p *jsonPlan) order(matches []jsonpath.Match) []int {
	moves := p.event == event.JSONArrInsert || p.event == event.JSONArrPop || p.event == event.JSONArrTrim
	if p.dialect == jsonpath.Standard || !moves || len(matches) < 2 {
		return nil
	}
	order := make([]int, len(matches))
	for i := range order {
		order[i] = i
	}

	// The location of a value is longer than those of its containers.
	slices.SortStableFunc(order, func(i, j int) int { return len(matches[j].At) - len(matches[i].At) })
	return order
}

// setAsRedis runs JSON.MSET as Redis does. It resolves all paths first, and then skips the places that an earlier value
// has removed, and the new members that it has added.
func (a *JSONArgs) setAsRedis(plans []*jsonPlan) (err error) {
	all := make([]assignment, len(plans))
	for i, p := range plans {
		if all[i], err = a.resolve(p, i, a.Values[2*i], a.Values[2*i+1]); err != nil {
			return err
		}
	}
	for i, p := range plans {
		current := assignment{value: all[i].value}
		for _, m := range all[i].matches {
			if at, ok := relocate(p.root, m.At); ok {
				current.matches = append(current.matches, jsonpath.Match{At: at})
			}
		}
		if parent, last, adds := all[i].member.Split(); adds {
			if at, ok := relocate(p.root, parent); ok {
				current.member = at.Member(last.Name)
			}
		}
		if _, err := p.assign(current); err != nil {
			return err
		}
	}
	return nil
}

// stepText returns s as Redis stores it, which does not tell an index from a name that is a number.
func stepText(s jsondoc.Step) string {
	if s.Index >= 0 {
		return strconv.Itoa(s.Index)
	}
	return s.Name
}

// relocate returns the location in v to which Redis follows old, a location in an earlier version of v.
func relocate(v jsondoc.Value, old jsondoc.Location) (at jsondoc.Location, exists bool) {
	for step, rest, ok := old.Cut(); ok; step, rest, ok = rest.Cut() {
		i := v.Find(stepText(step))
		if v.Kind() == jsondoc.Array {
			if n, err := strconv.ParseUint(stepText(step), 10, 31); err == nil {
				i = int(n)
			}
		}
		if i < 0 || i >= v.Len() {
			return nil, false
		}
		at = at.Child(v, i)
		v = v.At(i)
	}
	return at, true
}

// ErrIrreproducible is wrapped by the error of a command in the dialect jsonpath.Replay whose result in Redis depends on
// a bug, or on state that Reside does not have.
var ErrIrreproducible = errors.New("cannot reproduce the result that the command had in Redis")

func errIrreproducible(reason string) error {
	text := ErrIrreproducible.Error() + ": " + reason + "; only an RDB file has that result"
	return arg.Error{Code: "ERR", Text: text, Message: text, Kind: ErrIrreproducible}
}

// checkRepeated checks a location that a path has selected twice. Redis then deletes the next element too.
func (p *jsonPlan) checkRepeated(at jsondoc.Location) error {
	_, last, _ := at.Split()
	if p.dialect == jsonpath.Replay && p.event == event.JSONDel && last.Index >= 0 {
		return errIrreproducible("its path selects an element twice")
	}
	return nil
}

// checkCommas checks matches of which none is inside another. Redis detects nesting by joining the steps with commas,
// so it skips a member "a,b" if "a" is a match too.
func (p *jsonPlan) checkCommas(matches []jsonpath.Match) error {
	hasComma := func(m jsonpath.Match) bool { return bytes.IndexByte(m.At, ',') >= 0 }
	if p.dialect != jsonpath.Replay || !slices.ContainsFunc(matches, hasComma) {
		return nil
	}
	joined := make([][]byte, len(matches))
	for i, m := range matches {
		for step, rest, ok := m.At.Cut(); ok; step, rest, ok = rest.Cut() {
			joined[i] = append(append(joined[i], stepText(step)...), ',')
		}
	}
	slices.SortFunc(joined, bytes.Compare)
	for i := 1; i < len(joined); i++ {
		if bytes.HasPrefix(joined[i], joined[i-1]) {
			return errIrreproducible("Redis may mistake a member whose name has a comma for a part of another match")
		}
	}
	return nil
}

// checkPrecision checks the value of a JSON.SET. With the option FPHA, Redis converts the numbers in its arrays.
func (a *JSONArgs) checkPrecision(v jsondoc.Value) error {
	const fp64 = 4
	if a.dialect != jsonpath.Replay || a.precision == 0 {
		return nil
	}
	for i := range v.Len() {
		child := v.At(i)
		unchanged := a.precision == fp64 && child.Kind() == jsondoc.Float
		if v.Kind() == jsondoc.Array && child.Kind().IsNumber() && !unchanged {
			return errIrreproducible("the option FPHA converts numbers")
		}
		if err := a.checkPrecision(child); err != nil {
			return err
		}
	}
	return nil
}

// checkArithmetic checks the result for the number m. Redis may have packed an array of similar numbers into a narrow
// type, depending on the array's history, and then calculates in that type.
func (p *jsonPlan) checkArithmetic(m jsonpath.Match, result jsondoc.Value) error {
	if p.dialect != jsonpath.Replay || m.Kind() == jsondoc.Int {
		return nil
	}
	at, last, hasParent := m.At.Split()
	if !hasParent || last.Index < 0 {
		return nil
	}
	if m.Kind() == jsondoc.Uint {
		return errIrreproducible("it calculates with an array element of 2^63 or more")
	}

	array, _ := p.root.Get(at)
	for _, format := range narrowFloats {
		mayRound := format.holds(m.Value) && !format.holds(result)
		if mayRound && format.holdsAll(array) {
			return errIrreproducible("Redis may round the result to the precision of the array's other numbers")
		}
	}
	return nil
}

// A floatFormat describes a binary floating-point type. The exponents are those of math.Frexp for its normal numbers.
type floatFormat struct{ digits, minExponent, maxExponent int }

// narrowFloats lists float16, bfloat16 and float32.
var narrowFloats = [...]floatFormat{{11, -13, 16}, {8, -125, 128}, {24, -125, 128}}

// holds reports whether v is a floating-point number that f represents exactly.
func (f floatFormat) holds(v jsondoc.Value) bool {
	if v.Kind() != jsondoc.Float {
		return false
	}
	_, exponent := math.Frexp(v.Float())
	scaled := math.Ldexp(v.Float(), f.digits-max(exponent, f.minExponent))
	return exponent <= f.maxExponent && scaled == math.Trunc(scaled)
}

func (f floatFormat) holdsAll(array jsondoc.Value) bool {
	for i := range array.Len() {
		if !f.holds(array.At(i)) {
			return false
		}
	}
	return true
}
