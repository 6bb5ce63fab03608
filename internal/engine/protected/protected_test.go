package protected

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/effect"
)

func TestDeclaredNamesMatchOnlyWithTheirType(t *testing.T) {
	for _, prefix := range []string{"", "shop:", "play", "{shop}:", "queue:{a}:", "}"} {
		for _, tag := range []string{"%", "7", "floor4", "a{b", "queue:{"} {
			for _, family := range []Family{Queue, Lock, Table} {
				for _, name := range family.Names(prefix, tag) {
					parsed, ok := family.Parse([]byte(name))
					require.True(t, ok, name)
					require.Equal(t, prefix, string(parsed.Prefix))
					require.Equal(t, tag, string(parsed.Tag))
					for kind := range uint8(16) {
						require.Equal(t, kind == parsed.Kind, Match([]byte(name), kind), "%s with type %d", name, kind)
					}
				}
			}
		}
	}
}

func TestOtherNamesMatchWithNoType(t *testing.T) {
	for _, name := range []string{
		"", "ready", "}:ready", "user:{1}:meta", "user:{1}:token",
		"queue:{a}:", "queue:{a}:token", "queue:{a}:readyx", "queue:{a}:xscheduled", "queue:{a}ready", "queue:a:ready",
		"queue:{}:ready", "queue:{a}:user:{1}:meta", "queue:{a}b}:dead",
		"block:{1}:token", "lock:{1}:token", "reside:lock:{1}:state", "reside:lock:{1}:waiting:{1}:token",
	} {
		for kind := range uint8(16) {
			require.False(t, Match([]byte(name), kind), "%s with type %d", name, kind)
		}
	}
}

func BenchmarkMatch(b *testing.B) {
	for _, name := range []string{"user:12345", "user:12345:session", "queue:{mail}:paused"} {
		b.Run(name, func(b *testing.B) {
			key := []byte(name)
			for b.Loop() {
				Match(key, effect.String)
			}
		})
	}
}
