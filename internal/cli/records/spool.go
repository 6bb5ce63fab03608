package records

import (
	"bufio"
	"bytes"
	"encoding/gob"
	"fmt"
	"io"
	"iter"
	"os"
)

// maxSpoolMemory is the size up to which a spool needs no file.
const maxSpoolMemory = 16 << 20

// A spool is a list that is written and then read, and that moves to a temporary file once it is large. The zero value
// is empty. The caller must close it.
type spool[T any] struct {
	len     int
	encoder *gob.Encoder
	buffer  bytes.Buffer // the end of the list
	file    *os.File     // its start, or nil
}

// add appends v, whose fields must be exported.
func (s *spool[T]) add(v *T) error {
	if s.encoder == nil {
		s.encoder = gob.NewEncoder(&s.buffer)
	}
	if err := s.encoder.Encode(v); err != nil {
		return err
	}
	s.len++
	if s.buffer.Len() < maxSpoolMemory {
		return nil
	}
	if err := s.flush(); err != nil {
		return fmt.Errorf("cannot write a temporary file; set TMPDIR to a directory with room for the input: %w", err)
	}
	return nil
}

func (s *spool[T]) flush() (err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "reside"); err != nil {
			return err
		}
		// The file has the user's data, and must not outlive a kill. On Windows this fails, and close removes it.
		_ = os.Remove(s.file.Name())
	}
	_, err = s.buffer.WriteTo(s.file)
	return err
}

// all returns an iterator over the list, which can be used once.
func (s *spool[T]) all() iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var in io.Reader = &s.buffer
		if s.file != nil {
			in = io.MultiReader(io.NewSectionReader(s.file, 0, 1<<62), in)
		}
		decoder := gob.NewDecoder(bufio.NewReaderSize(in, 64<<10))
		for range s.len {
			var v T
			err := decoder.Decode(&v)
			if !yield(v, err) || err != nil {
				return
			}
		}
	}
}

func (s *spool[T]) close() {
	if s.file != nil {
		_ = s.file.Close()
		_ = os.Remove(s.file.Name())
	}
	*s = spool[T]{}
}
