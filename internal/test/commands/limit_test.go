package commands

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// tooLong is one byte longer than the maximum string. Its pages are never touched, so it uses no physical memory.
var tooLong = make([]byte, engine.MaxString+1)

// TestOversizedArgumentsRejected substitutes an oversized value for each argument of random calls of every command,
// and checks that nothing is stored.
func TestOversizedArgumentsRejected(t *testing.T) {
	e := engine.New(engine.Options{})
	defer e.Close()
	l, w := commandGen{Rand: rand.New(rand.NewPCG(1, 2))}, new(arg.Walker)
	refused := map[string]bool{}
	rows := command.NewTable(command.Defs()).All()
	for _, row := range rows {
		if row.Meta().Name == "restore" { // whose payload may be longer
			continue
		}
		for range 30 {
			words := bytesOf(l.make(row)[row.Meta().NameLen():])
			if row.NewCall().Decode(w, words, 0) != nil {
				continue
			}
			for i := range words {
				was := words[i]
				words[i] = tooLong
				refused[row.Meta().Name] = rejectsAsTooLong(t, e, row, w, words) || refused[row.Meta().Name]
				words[i] = was
			}
		}
	}
	require.Zero(t, e.Memory())
	for _, name := range []string{"set", "mset", "append", "hset", "rpush", "lset", "linsert", "sadd", "zadd", "zincrby", "rename", "copy", "blmove", "sort"} {
		require.True(t, refused[name], name)
	}
}

// rejectsAsTooLong decodes and runs a command and reports whether it fails with ErrTooLong.
func rejectsAsTooLong(t *testing.T, e *engine.Engine, row *command.Named, w *arg.Walker, words [][]byte) bool {
	call, ok := row.NewCall().(command.Keyed)
	require.True(t, ok)
	err := call.Decode(w, words, 0)
	if err == nil {
		tx := e.Begin(engine.Plan{AllKeys: true})
		err = call.Run(tx, new(wire.Writer))
		tx.Commit()
	}
	return errors.Is(err, engine.ErrTooLong)
}

func bytesOf(words []string) (b [][]byte) {
	for _, w := range words {
		b = append(b, []byte(w))
	}
	return b
}

// TestHandlesRejectOversizedValues covers oversized keys and writes that would grow a string past the limit.
func TestHandlesRejectOversizedValues(t *testing.T) {
	e := engine.New(engine.Options{})
	defer e.Close()
	at, k, long := &command.Target{Engine: e}, engine.KeyOf([]byte("k")), engine.Key{B: tooLong}
	set := func(k engine.Key, v string) error {
		_, err := command.Value(t.Context(), at, command.Set, k, command.SetArgs{Key: k, Value: []byte(v)})
		return err
	}
	require.NoError(t, set(k, "v"))
	had := e.Memory()
	require.ErrorIs(t, set(long, "v"), engine.ErrTooLong)
	_, err := command.ValueKeys(t.Context(), at, command.Rename, []engine.Key{k, long}, command.RenameArgs{Src: k, Dst: long})
	require.ErrorIs(t, err, engine.ErrTooLong)
	other := engine.KeyOf([]byte("other"))
	for _, a := range []command.ValueArgs{{Key: other, Value: tooLong}, {Key: k, Value: tooLong[:engine.MaxString]}} {
		_, err := command.Value(t.Context(), at, command.Append, a.Key, a)
		require.ErrorIs(t, err, engine.ErrTooLong)
	}
	_, err = command.Value(t.Context(), at, command.SetRange, k, command.SetRangeArgs{Key: k, Offset: engine.MaxString, Value: []byte("v")})
	require.ErrorIs(t, err, engine.ErrTooLong)
	m := command.MoveArgs{Src: other, Dst: long}
	err = command.DoWait(t.Context(), at, command.BLMove, m, func([]byte) error { return nil })
	require.ErrorIs(t, err, engine.ErrTooLong)
	require.Equal(t, had, e.Memory())
}
