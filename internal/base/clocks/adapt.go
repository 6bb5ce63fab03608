package clocks

import "time"

// A publicClock is a store.Clock. It is not a Clock, because its timers have the type T, which is store.Timer.
type publicClock[T Timer] interface {
	Now() time.Time
	AfterFunc(d time.Duration, f func()) T
}

// Adapt returns c, a store.Clock, as a Clock. It preserves the optional methods Wall and AfterWait. If c is nil,
// so is the result, which selects the system clock.
func Adapt[T Timer](c publicClock[T]) Clock {
	if c == nil {
		return nil
	}
	if wall, ok := c.(wallReader); ok {
		return &adaptedWallClock[T]{adaptedClock[T]{c}, wall}
	}
	return &adaptedClock[T]{c}
}

// An adaptedClock is the Clock that Adapt returns.
type adaptedClock[T Timer] struct{ publicClock[T] }

func (c *adaptedClock[T]) AfterFunc(d time.Duration, f func()) Timer {
	return c.publicClock.AfterFunc(d, f)
}

// AfterWait schedules the timeout of a waiting client. It calls AfterFunc if the original clock has no such method.
func (c *adaptedClock[T]) AfterWait(d time.Duration, f func()) Timer {
	if own, ok := c.publicClock.(interface{ AfterWait(time.Duration, func()) T }); ok {
		return own.AfterWait(d, f)
	}
	return c.AfterFunc(d, f)
}

// An adaptedWallClock is an adaptedClock that implements WallClock.
type adaptedWallClock[T Timer] struct {
	adaptedClock[T]
	wallReader
}

type wallReader interface{ Wall() time.Time }
