package proto

import (
	"bufio"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
)

// Errors returned by the decoding functions.
var (
	ErrProtocol   = errors.New("unsupported protocol")   // the input is not valid RESP
	ErrUnexpected = errors.New("not what you asked for") // the value has a different RESP type
)

// A value is a parsed RESP reply.
type value struct {
	raw   string
	text  string // content of a line or bulk string; equal to raw for Nil
	elems []value
}

const aggregates = "*~>%"

func read(r *bufio.Reader) (v value, err error) {
	if v.raw, err = r.ReadString('\n'); err != nil {
		return v, err
	}
	kind := v.raw[:1]
	text, whole := strings.CutSuffix(v.raw[1:], end)
	switch {
	case whole && strings.ContainsAny(kind, "+-:,_#("):
		v.text = text
		return v, nil
	case !whole || !strings.ContainsAny(kind, "$=!"+aggregates):
		return v, ErrProtocol
	}
	n, err := strconv.ParseInt(text, 10, 32)
	switch {
	case err != nil || n < 0:
		v.text = v.raw
	case kind == "%":
		err = v.readElems(r, 2*n)
	case strings.ContainsAny(kind, aggregates):
		err = v.readElems(r, n)
	default:
		err = v.readBulk(r, n)
	}
	return v, err
}

func (v *value) readBulk(r *bufio.Reader, n int64) error {
	var body strings.Builder
	if _, err := io.CopyN(&body, r, n+int64(len(end))); err != nil {
		return err
	}
	v.raw += body.String()
	v.text = body.String()[:n]
	return nil
}

func (v *value) readElems(r *bufio.Reader, n int64) error {
	for range n {
		kid, err := read(r)
		if err != nil {
			return err
		}
		v.elems = append(v.elems, kid)
	}
	v.raw += strings.Join(v.rawElems(), "")
	return nil
}

func (v *value) rawElems() []string { return encoded(v.elems, func(k value) string { return k.raw }) }

// readAs parses the RESP value in b. It returns ErrUnexpected unless the value's type byte is in kinds.
func readAs(kinds, b string) (value, error) {
	if b != "" && !strings.Contains(kinds, b[:1]) {
		return value{}, ErrUnexpected
	}
	v, err := read(bufio.NewReader(strings.NewReader(b)))
	if err != nil {
		return value{}, err
	}
	return v, nil
}

// Read reads the next RESP2 or RESP3 value from r and returns it undecoded.
func Read(r *bufio.Reader) (string, error) {
	v, err := read(r)
	if err != nil {
		return "", err
	}
	return v.raw, nil
}

// ReadArray returns the elements of the array, set, push message or map in b, each as raw RESP.
func ReadArray(b string) ([]string, error) {
	v, err := readAs(aggregates, b)
	return v.rawElems(), err
}

// ReadString returns the content of the bulk or verbatim string in b. Nil is returned unchanged.
func ReadString(b string) (string, error) {
	v, err := readAs("$=", b)
	if strings.HasPrefix(b, "=") {
		_, v.text, _ = strings.Cut(v.text, ":")
	}
	return v.text, err
}

// ReadError returns the text of an error reply.
func ReadError(b string) (string, error) {
	v, err := readAs("-", b)
	if err != nil {
		return "", ErrUnexpected
	}
	return v.text, nil
}

// ReadStrings decodes the array in b and applies ReadString to each element.
func ReadStrings(b string) ([]string, error) { return readEach(b, ReadString) }

func readEach[T any](b string, decode func(string) (T, error)) (list []T, err error) {
	kids, err := ReadArray(b)
	for _, kid := range kids {
		v, err := decode(kid)
		if err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	return list, err
}

// Parse decodes the RESP value in b into a string, an int, an error, a []any or a map[any]any. It returns
// ErrProtocol for other RESP types.
func Parse(b string) (any, error) {
	if b == "" {
		return nil, ErrUnexpected
	}
	switch b[0] {
	case '$', '=':
		return ReadString(b)
	case '*':
		return readEach(b, Parse)
	case '%':
		return parseMap(b)
	}
	switch v, err := readAs("+-:", b); {
	case err != nil:
		return nil, ErrProtocol
	case b[0] == ':':
		return strconv.Atoi(v.text)
	case b[0] == '-':
		return errors.New(v.text), nil
	default:
		return v.text, nil
	}
}

func parseMap(b string) (any, error) {
	list, err := readEach(b, Parse)
	if err != nil {
		return nil, err
	}
	m := map[any]any{}
	for pair := range slices.Chunk(list, 2) {
		switch pair[0].(type) {
		case []any, map[any]any: // not valid as Go map keys
			return nil, ErrUnexpected
		}
		m[pair[0]] = pair[1]
	}
	return m, nil
}
