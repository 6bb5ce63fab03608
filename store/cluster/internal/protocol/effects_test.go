package protocol

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/effect"
)

func TestEffectsVersionCoversAllEffects(t *testing.T) {
	count := 0
	for op := range 256 {
		if !strings.HasPrefix(effect.Op(op).String(), "Op(") {
			count++
		}
	}
	require.Equal(t, map[int]int{1: 38}[EffectsVersion], count,
		"for a new effect, increment EffectsVersion, and refuse its commands until every node's Report.Effects has that value")
}
