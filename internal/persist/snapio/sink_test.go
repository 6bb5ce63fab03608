package snapio

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// slow is a writer whose Write calls block until they are released through next.
type slow struct {
	bytes.Buffer
	begun int
	next  chan error
}

func (s *slow) Write(b []byte) (int, error) {
	s.begun++
	if err := <-s.next; err != nil {
		return 0, err
	}
	return s.Buffer.Write(b)
}

// piece returns a Piece whose body is size bytes of value n.
func piece(part, n, size int) Piece {
	return Piece{Body: bytes.Repeat([]byte{byte(n)}, size), Part: part, Count: func() {}}
}

// fill starts goroutines that call Put until it fails, and returns once all have blocked or exited.
func fill(s *Sink, goroutines int) (all *sync.WaitGroup) {
	all = new(sync.WaitGroup)
	for part := range goroutines {
		all.Go(func() {
			for s.Put(piece(part, 1, 100<<10)) == nil {
			}
		})
	}
	synctest.Wait()
	return all
}

// TestSinkIsUnlockedDuringWrite checks that Err and Fail work while a Write is blocked, and that no further Write
// starts after Fail.
func TestSinkIsUnlockedDuringWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := &slow{next: make(chan error)}
		s := NewSink(to)
		all := fill(s, 4)
		require.Equal(t, 1, to.begun)
		require.NoError(t, s.Err())
		require.ErrorIs(t, s.Fail(io.ErrClosedPipe), io.ErrClosedPipe)
		stopped := make(chan struct{})
		go func() {
			s.Stop(io.EOF)
			close(stopped)
		}()
		synctest.Wait()
		select {
		case <-stopped:
			t.Fatal("Stop returned before Write finished")
		default:
		}
		to.next <- nil
		all.Wait()
		<-stopped
		require.ErrorIs(t, s.Flush(), io.ErrClosedPipe)
		require.Equal(t, 1, to.begun)
	})
}

// TestFirstErrorIsSticky checks that the first error also ends the calls that are blocked in Put.
func TestFirstErrorIsSticky(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, full := &slow{next: make(chan error)}, errors.New("full")
		s := NewSink(to)
		all := fill(s, 4)
		to.next <- full
		all.Wait()
		require.ErrorIs(t, s.Put(piece(0, 1, 1)), full)
		require.ErrorIs(t, s.Fail(io.EOF), full)
		require.Equal(t, 1, to.begun)
	})
}

type short struct{}

// Write performs a short write without returning an error.
func (short) Write(b []byte) (int, error) { return len(b) - 1, nil }

func TestAShortWriteIsAnError(t *testing.T) {
	s := NewSink(short{})
	require.NoError(t, s.Put(piece(0, 1, 10)))
	require.ErrorIs(t, s.Flush(), io.ErrShortWrite)
}

type panicking struct{}

func (panicking) Write([]byte) (int, error) { panic("no") }

// TestWriterPanicAbortsStream checks that the panic reaches the goroutine that was writing and that later calls
// fail.
func TestWriterPanicAbortsStream(t *testing.T) {
	s := NewSink(panicking{})
	require.PanicsWithValue(t, "no", func() { _ = s.Put(piece(0, 1, bigSize)) })
	require.ErrorIs(t, s.Put(piece(0, 1, 1)), errWriteAborted)
	s.Stop(nil)
}

// TestPiecesOfAPartAreContiguous checks that other parts wait after a piece with More set, and that pieces of all
// sizes are written in the order of their Count calls.
func TestPiecesOfAPartAreContiguous(t *testing.T) {
	var out bytes.Buffer
	s := NewSink(&out)
	var all sync.WaitGroup
	var want []byte
	for part := range 4 {
		all.Go(func() {
			for i, size := range []int{10, bigSize, 100, bufferSize, 50 << 10, 0, 200 << 10, 1} {
				p := piece(part, part*8+i, size)
				p.Head, p.More = []byte{'>'}, i%4 != 3
				p.Count = func() { want = append(append(want, p.Head...), p.Body...) }
				if err := s.Put(p); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	require.NoError(t, s.Flush())
	require.True(t, bytes.Equal(want, out.Bytes()))
	last := -1
	for _, n := range bytes.Split(want, []byte{'>'})[1:] {
		if len(n) == 0 {
			continue // an empty piece cannot be identified
		}
		if last%4 == 3 || last < 0 {
			require.Zero(t, n[0]%4, "a part must start with its first piece")
		} else {
			require.Equal(t, last/4, int(n[0])/4, "the pieces of a part must be contiguous")
		}
		last = int(n[0])
	}
}
