package clocks

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// userTimer stands for store.Timer.
type userTimer interface{ Stop() bool }

// A namedTimer says which method of a clock has created it.
type namedTimer string

func (namedTimer) Stop() bool { return true }

type userClock struct{}

func (userClock) Now() time.Time                            { return time.Unix(1, 0) }
func (userClock) AfterFunc(time.Duration, func()) userTimer { return namedTimer("func") }

type extendedClock struct{ userClock }

func (extendedClock) Wall() time.Time                           { return time.Unix(2, 0) }
func (extendedClock) AfterWait(time.Duration, func()) userTimer { return namedTimer("wait") }

func TestAdaptPreservesOptionalMethods(t *testing.T) {
	type waiter interface {
		AfterWait(time.Duration, func()) Timer
	}
	require.Nil(t, Adapt[userTimer](nil))

	plain := Adapt(userClock{})
	require.NotImplements(t, (*WallClock)(nil), plain)
	require.Equal(t, namedTimer("func"), plain.(waiter).AfterWait(0, nil))

	extended := Adapt(extendedClock{})
	require.Equal(t, time.Unix(1, 0), extended.Now())
	require.Equal(t, time.Unix(2, 0), extended.(WallClock).Wall())
	require.Equal(t, namedTimer("func"), extended.AfterFunc(0, nil))
	require.Equal(t, namedTimer("wait"), extended.(waiter).AfterWait(0, nil))
}
