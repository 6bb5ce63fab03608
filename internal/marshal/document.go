package marshal

import (
	"bytes"
	"encoding/json/jsontext"
	"io"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/msgpack"
)

// EncodeDocument returns the JSON encoding of the value that p points to, unless a document cannot hold it. A document
// converts an integer of more than 64 bits to a float64.
func EncodeDocument(p any) ([]byte, error) {
	text, err := AppendJSON(nil, p)
	if err != nil || !hasLongDigits(text) {
		return text, err
	}
	d := jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	for {
		token, err := d.ReadToken()
		if err == io.EOF {
			return text, nil
		}
		if err != nil {
			return nil, explainJSON(err)
		}
		if token.Kind() == '0' && isRoundedInteger(token.String()) {
			return nil, msgpack.Explain("a document would round an integer of more than 64 bits; store it as a string", nil)
		}
	}
}

// SplitArray returns the elements of a result of EncodeDocument, which alias it. ok is false unless text is an array or
// null.
func SplitArray(text []byte) (elements [][]byte, ok bool) {
	if !bytes.HasPrefix(text, []byte("[")) {
		return nil, string(text) == "null"
	}
	each := func(visit func(element []byte)) error {
		d := jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
		if _, err := d.ReadToken(); err != nil {
			return err
		}
		for d.PeekKind() != ']' {
			element, err := d.ReadValue()
			if err != nil {
				return err
			}
			end := int(d.InputOffset())
			visit(text[end-len(element) : end])
		}
		return nil
	}

	// The elements are counted first, because growing the list would allocate five times its size.
	n := 0
	if err := each(func([]byte) { n++ }); err != nil {
		return nil, false
	}
	elements = make([][]byte, 0, n)
	err := each(func(element []byte) { elements = append(elements, element) })
	return elements, err == nil
}

// hasLongDigits reports whether text has a run of digits that may overflow an int64.
func hasLongDigits(text []byte) bool {
	const safeDigits = 18
	digits := 0
	for _, c := range text {
		if c < '0' || c > '9' {
			digits = 0
			continue
		}
		digits++
		if digits > safeDigits {
			return true
		}
	}
	return false
}

// isRoundedInteger reports whether the JSON number is an integer that is the text of no int64, uint64 or float64.
func isRoundedInteger(number string) bool {
	if strings.ContainsAny(number, ".eE") {
		return false
	}
	if _, err := strconv.ParseInt(number, 10, 64); err == nil {
		return false
	}
	if _, err := strconv.ParseUint(number, 10, 64); err == nil {
		return false
	}
	x, _ := strconv.ParseFloat(number, 64) // an overflow gives an infinity
	return strconv.FormatFloat(x, 'f', -1, 64) != number
}
