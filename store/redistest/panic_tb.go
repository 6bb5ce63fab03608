package redistest

import (
	"context"
	"fmt"
	"testing"
)

// panicTB is the testing.TB used outside a test. It panics on failure.
type panicTB struct{ testing.TB }

// orPanicTB returns t, or if t is nil, a testing.TB that panics on failure.
func orPanicTB(t testing.TB) testing.TB {
	if t == nil {
		return panicTB{}
	}
	return t
}

func (panicTB) Helper()                  {}
func (panicTB) Name() string             { return "no test" }
func (panicTB) Context() context.Context { return context.Background() }
func (panicTB) Cleanup(func())           {}
func (panicTB) Failed() bool             { return false }

func (panicTB) Errorf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
func (panicTB) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
