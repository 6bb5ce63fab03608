package oracle

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// Value is a RESP reply.
type Value struct {
	Kind  byte // RESP type byte: + - : $ * % ~ , # ( = > or _; '0' for a null string, '1' for a null array
	Text  string
	Elems []Value
}

// ReadValue reads one reply.
func ReadValue(r *bufio.Reader) (Value, error) {
	line, err := r.ReadString('\n')
	if err != nil {
		return Value{}, err
	}
	line = strings.TrimSuffix(line, "\r\n")
	if line == "" {
		return Value{}, errors.New("oracle: empty line in a RESP reply")
	}
	v := Value{Kind: line[0], Text: line[1:]}
	switch v.Kind {
	case '$', '=':
		return v.bulk(r)
	case '*', '~', '>':
		return v.aggregate(r, 1)
	case '%':
		return v.aggregate(r, 2)
	case '+', '-', ':', ',', '#', '(', '_':
		return v, nil
	}
	return v, fmt.Errorf("oracle: unknown RESP type in reply %q", line)
}

func (v Value) bulk(r *bufio.Reader) (Value, error) {
	n, err := strconv.Atoi(v.Text)
	if err != nil || n < 0 {
		return Value{Kind: '0'}, err
	}
	b := make([]byte, n+2)
	_, err = io.ReadFull(r, b)
	v.Text = string(b[:n])
	return v, err
}

func (v Value) aggregate(r *bufio.Reader, each int) (Value, error) {
	n, err := strconv.Atoi(v.Text)
	if err != nil || n < 0 {
		return Value{Kind: '1'}, err
	}
	v.Text = ""
	for range n * each {
		kid, err := ReadValue(r)
		if err != nil {
			return v, err
		}
		v.Elems = append(v.Elems, kid)
	}
	return v, nil
}

// String formats the reply as it is written in this package's test scripts.
func (v Value) String() string {
	switch v.Kind {
	case '$':
		return strconv.Quote(v.Text)
	case '=':
		return "=" + v.Text[:4] + strconv.Quote(v.Text[4:])
	case '0':
		return "nil"
	case '1':
		return "nil[]"
	case '_':
		return "nil"
	case '*':
		return "[" + v.joinElems() + "]"
	case '~', '>':
		return string(v.Kind) + "[" + v.joinElems() + "]"
	case '%':
		return "{" + v.joinElems() + "}"
	}
	return string(v.Kind) + v.Text
}

func (v Value) joinElems() string {
	parts := make([]string, len(v.Elems))
	for i, k := range v.Elems {
		parts[i] = k.String()
	}
	return strings.Join(parts, " ")
}

// Sorted returns a copy of v with its elements sorted. The key-value pairs of a map stay together.
func (v Value) Sorted() Value {
	step := 1
	if v.Kind == '%' {
		step = 2
	}
	var groups []Value
	for i := 0; i+step <= len(v.Elems); i += step {
		groups = append(groups, Value{Kind: '*', Elems: v.Elems[i : i+step]})
	}
	slices.SortFunc(groups, func(a, b Value) int { return strings.Compare(a.String(), b.String()) })
	v.Elems = nil
	for _, g := range groups {
		v.Elems = append(v.Elems, g.Elems...)
	}
	return v
}
