package pubsub

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

type patternLog []string

func (l *patternLog) Take(m *Message) { *l = append(*l, string(m.Pattern)) }

func TestPatternsKeepTheirOrder(t *testing.T) {
	var (
		h         Hub
		got, want patternLog
		subs      []*Subscription
	)
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 1000 {
		if len(subs) == 0 || r.IntN(2) == 0 {
			pattern := fmt.Sprintf("[c%d]", i)
			subs, want = append(subs, h.Subscribe(Pattern, pattern, &got)), append(want, pattern)
		} else {
			at := r.IntN(len(subs))
			subs[at].End()
			subs, want = slices.Delete(subs, at, at+1), slices.Delete(want, at, at+1)
		}
		got = got[:0]
		h.Publish(Message{Channel: []byte("c")})
		require.Equal(t, want, got)
		require.LessOrEqual(t, len(h.patterns), 2*len(want)+1)
	}
}
