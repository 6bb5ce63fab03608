package redistest

import (
	"context"
	"fmt"
	"testing"
)

// panicTB stands in for the test where there is none: what would fail it panics.
type panicTB struct{ testing.TB }

// orPanicTB is the test, or nobody for nil.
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
