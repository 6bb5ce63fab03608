package marshal

import (
	"bytes"
	"encoding/json"
	"math"
	"reflect"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/typeinfo"
)

// This file tells whether a float holds the number in a text.

// WouldRound reports whether text is a number that a float with the given number of bits cannot hold. Of the types that
// are stored as text, only integers have more digits than a float64.
func WouldRound(text string, bits int) bool {
	if bits == 64 && len(text) <= exactDigits {
		return false
	}
	x, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return false
	}
	digits := strings.TrimLeft(text, "+-0")
	isInteger := digits != "" && strings.Trim(digits, "0123456789") == ""
	return (bits == 32 && !msgpack.FitsSingle(x)) || (isInteger && strconv.FormatFloat(math.Abs(x), 'f', 0, 64) != digits)
}

// HasRoundedNumber reports whether the JSON stored has a number that has been rounded in converting it to current.
func HasRoundedNumber(stored, current []byte) bool {
	return hasScalar(stored, func(s string) bool { return WouldRound(s, 64) && !bytes.Contains(current, []byte(s)) })
}

// Every decimal number with up to exactDigits digits is the text of a float64, and each float64 has a text with up to
// floatDigits digits.
const exactDigits, floatDigits = 15, 17

// hasLongNumber reports whether text may have a number with more than exactDigits digits.
func hasLongNumber(text []byte) bool {
	length := 0
	for _, c := range text {
		length++
		if c != '.' && (c < '0' || c > '9') {
			length = 0
		}
		if length > exactDigits {
			return true
		}
	}
	return false
}

// keepsNumber reports whether a value of the type t gets number back from a document. That holds integers of 64 bits,
// and converts any other number to a float64, which it may return with an exponent.
func keepsNumber(number string, t *typeinfo.Type) bool {
	isRaw := t.Go == reflect.TypeFor[json.RawMessage]()
	if strings.ContainsAny(number, ".eE") {
		return isFloatText(number) || (isRaw && len(significantDigits(number)) <= floatDigits)
	}
	readsExponent := isRaw || t.Go.Kind() != reflect.Struct // big.Int does not
	return parseInteger(number) != nil || (readsExponent && isFloatText(number))
}

// isFloatText reports whether number has the digits of the shortest text of a float64.
func isFloatText(number string) bool {
	x, _ := strconv.ParseFloat(number, 64) // an overflow gives an infinity, which has other digits
	return significantDigits(number) == significantDigits(strconv.FormatFloat(x, 'e', -1, 64))
}

func significantDigits(number string) string {
	mantissa, _, _ := strings.Cut(strings.ToLower(number), "e")
	return strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
}

// parseInteger returns number as an int64 or a uint64, or nil if it is neither.
func parseInteger(number string) any {
	if n, err := strconv.ParseInt(number, 10, 64); err == nil {
		return n
	}
	if n, err := strconv.ParseUint(number, 10, 64); err == nil {
		return n
	}
	return nil
}
