package ctxcall

import (
	"bytes"
	"context"
	"errors"
	"io"
	"runtime"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

// TestMain fails the run if a test leaks a goroutine.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errOwn = errors.New("its own")

// TestWait checks that Wait returns the call's result until Grace after the context is done, and then abandons the
// call.
func TestWait(t *testing.T) {
	for _, c := range []struct {
		takes time.Duration
		left  bool
		err   error
	}{{0, false, errOwn}, {time.Minute, false, errOwn}, {time.Minute + Grace/2, false, errOwn}, {2 * time.Minute, true, context.DeadlineExceeded}} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began := time.Now()
			left, err := Go(func() error {
				time.Sleep(c.takes)
				return errOwn
			}).Wait(ctx)
			require.Equal(t, c.left, left)
			require.ErrorIs(t, err, c.err)
			require.LessOrEqual(t, time.Since(began), time.Minute+Grace)
			time.Sleep(time.Hour) // until the call has returned
		})
	}
}

// TestDoPropagatesGoexitAndPanic checks that Goexit becomes an error and that a panic is raised again in the
// waiting goroutine.
func TestDoPropagatesGoexitAndPanic(t *testing.T) {
	require.ErrorIs(t, Do(t.Context(), func() error {
		runtime.Goexit()
		return nil
	}), errGoexit)
	defer func() {
		p := recover().(*PanicError)
		require.ErrorIs(t, p, errOwn)
		require.Contains(t, p.Error(), "TestDoPropagatesGoexitAndPanic")
	}()
	_ = Do(t.Context(), func() error { panic(errOwn) })
}

func TestReaderReadsAll(t *testing.T) {
	want := bytes.Repeat([]byte("0123456789"), readSize/7)
	require.NoError(t, iotest.TestReader(Reader(t.Context(), bytes.NewReader(want)), want))
	got, err := io.ReadAll(Reader(t.Context(), iotest.DataErrReader(io.MultiReader(bytes.NewReader(want), iotest.ErrReader(errOwn)))))
	require.ErrorIs(t, err, errOwn)
	require.Equal(t, want, got)
}

// TestReaderStopsWhenContextDone also checks that the reader drops the buffer that an abandoned Read still uses.
func TestReaderStopsWhenContextDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		from, to := io.Pipe()
		r := Reader(ctx, from)
		go func() { _, _ = to.Write([]byte("abc")) }()
		b := make([]byte, 10)
		n, err := r.Read(b)
		require.NoError(t, err)
		require.Equal(t, "abc", string(b[:n]))
		for range 2 {
			_, err = r.Read(b)
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
		require.Nil(t, r.(*reader).buf)
		require.NoError(t, to.Close())
	})
}
