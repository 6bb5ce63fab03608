package txn

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
)

func TestRestoreOfNewerPayload(t *testing.T) {
	l := newLocal(0, nil)
	defer l.eng.Close()
	const stringType, unknownType = 0, 99
	for _, version := range []byte{redisPayload + 1, valkeyPayload + 1} {
		payload := slices.Concat([]byte{stringType, 1, 'v', version, 0}, make([]byte, 8))
		require.NoError(t, l.restore(engine.KeyOf([]byte("k")), payload, 0))
		require.Equal(t, []Args{stringArgs("SET", "k", "v")}, first(commandsOf(l.effects)))
		payload[0] = unknownType
		require.Error(t, l.restore(engine.KeyOf([]byte("k")), payload, 0))
	}
}

func first[T any](v T, _ error) T { return v }
