package remote

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"unsafe"

	"github.com/redis/rueidis"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// line is where commands go: a client's pipelines, or a connection of the caller's own. In a cluster it leads to
// the node of the first key.
type line struct {
	rueidis.CoreClient
	keys []engine.Key
}

// manner is what rueidis has to know of a command.
type manner uint8

const (
	plain manner = iota
	onReplica
	blocking
)

// room is for the words of most commands.
type room [512]byte

var rooms = sync.Pool{New: func() any { return new(room) }}

// do sends one command. When that has a reply rueidis is done with its words.
func (l line) do(ctx context.Context, words [][]byte, m manner) (reply.Value, error) {
	r := rooms.Get().(*room)
	v, err := resultOf(l.Do(ctx, l.build(r[:0], words, m)))
	if err == nil {
		rooms.Put(r)
	}
	return v, err
}

// build copies the words, as rueidis may send them after their call has ended with its context.
func (l line) build(all []byte, words [][]byte, m manner) (c rueidis.Completed) {
	size := 0
	for _, w := range words {
		size += len(w)
	}
	all, b := slices.Grow(all, size), l.B().Arbitrary()
	for i, w := range words {
		all = append(all[len(all):], w...)
		for j := 0; i == 0 && j < len(all); j++ { // rueidis knows names in capitals
			if 'a' <= all[j] && all[j] <= 'z' {
				all[j] -= 'a' - 'A'
			}
		}
		b = b.Args(view(all))
	}
	switch m {
	case onReplica:
		c = b.ReadOnly()
	case blocking:
		c = b.Blocking()
	default:
		c = b.Build()
	}
	return l.aim(c)
}

func (l line) aim(c rueidis.Completed) rueidis.Completed {
	if len(l.keys) == 0 {
		return c
	}
	return c.SetSlot(view(l.keys[0].B))
}

func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

func wordsOf(texts ...string) [][]byte {
	words := make([][]byte, len(texts))
	for i, t := range texts {
		words[i] = []byte(t)
	}
	return words
}

// ask sends a command.
func (l line) ask(ctx context.Context, words ...string) (reply.Value, error) {
	return l.do(ctx, wordsOf(words...), plain)
}

// pipeline sends commands together, and returns their replies as an array, or the first error.
func (l line) pipeline(ctx context.Context, commands ...[][]byte) (reply.Value, error) {
	built := make([]rueidis.Completed, len(commands))
	for i, words := range commands {
		built[i] = l.build(nil, words, plain)
	}
	return resultsOf(l.DoMulti(ctx, built...))
}

// together runs commands as one. Their reply is null if a watched key was changed.
func (l line) together(ctx context.Context, commands [][][]byte) (reply.Value, error) {
	built := []rueidis.Completed{l.B().Multi().Build()}
	for _, words := range commands {
		built = append(built, l.build(nil, words, plain))
	}
	v, err := resultsOf(l.DoMulti(ctx, append(built, l.B().Exec().Build())...))
	if err != nil {
		return v, err
	}
	v = v.At(len(built))
	for _, k := range v.Kids {
		if k.Kind == reply.Error {
			return k, command.ErrorOf(string(k.Text))
		}
	}
	return v, nil
}

func resultsOf(results []rueidis.RedisResult) (reply.Value, error) {
	all := reply.Value{Kind: reply.Array}
	for _, r := range results {
		v, err := resultOf(r)
		if err != nil {
			return v, err
		}
		all.Kids = append(all.Kids, v)
	}
	return all, nil
}

// resultOf is a reply. One that is an error is returned beside what that means.
func resultOf(r rueidis.RedisResult) (reply.Value, error) {
	m, err := r.ToMessage()
	if err != nil {
		return failureOf(err)
	}
	return valueOf(&m), nil
}

func failureOf(err error) (reply.Value, error) {
	if rueidis.IsRedisNil(err) {
		return reply.Value{}, nil
	}
	var said *rueidis.RedisError
	if !errors.As(err, &said) {
		return reply.Value{}, err
	}
	text := said.Error()
	// rueidis has cut ERR off. Behind it may stand a word in capitals, too.
	if code, rest, _ := strings.Cut(text, " "); code != strings.ToUpper(code) || code == "DUMP" || code == "DB" || strings.HasPrefix(rest, "is not allowed") {
		text = "ERR " + text
	}
	return reply.Value{Kind: reply.Error, Text: []byte(text)}, command.ErrorOf(text)
}

func valueOf(m *rueidis.RedisMessage) (v reply.Value) {
	switch {
	case m.IsInt64():
		v.Kind = reply.Integer
		v.N, _ = m.ToInt64()
	case m.IsArray():
		kids, _ := m.ToArray()
		v = reply.Value{Kind: reply.Array, Kids: make([]reply.Value, len(kids))}
		for i := range kids {
			v.Kids[i] = valueOf(&kids[i])
		}
	default:
		text, err := m.ToString()
		if err != nil {
			v, _ = failureOf(err)
		} else if v = (reply.Value{Kind: reply.String, Text: []byte{}}); text != "" {
			v.Text = unsafe.Slice(unsafe.StringData(text), len(text)) // nobody else has them
		}
	}
	return v
}
