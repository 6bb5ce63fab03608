package queue

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/errs"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/types"
)

// A Job is a value that was added to a queue.
type Job[T any] struct {
	ID       string    // the result of Add, which is the same in every attempt
	Value    T         // the argument of Add
	Attempt  int       // the number of the attempt, starting at 1
	Added    time.Time // when the job was added, by the store's clock
	UniqueID string    // see JobOptions

	// Scheduled is the time of the [Schedule] for which the job was added. It is zero unless [Queue.Repeat] added it.
	Scheduled time.Time

	headers string
}

// random returns a number that differs between processes, even if their stores have the same seed.
func random() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it never fails
	return binary.BigEndian.Uint64(b[:])
}

// idCounter starts at a random value, so that processes create different IDs.
var idCounter = func() *atomic.Uint64 {
	n := new(atomic.Uint64)
	n.Store(random() >> 1)
	return n
}()

const idLength = 28

// newID returns a unique ID: 48 bits of time and a 64-bit counter, in hexadecimal. The IDs of one process sort in
// the order of their creation, which orders the dead letters and the scheduled jobs with equal due times.
func newID(now time.Time) string {
	var id [16]byte
	binary.BigEndian.PutUint64(id[:], uint64(now.UnixMilli()))
	binary.BigEndian.PutUint64(id[8:], idCounter.Add(1))
	var text [idLength]byte
	hex.Encode(text[:], id[2:])
	return string(text[:])
}

// stored is a job's record, parsed, with its metadata.
type stored struct {
	metadata
	hasMetadata bool
	corrupt     bool // the record cannot be parsed, and is the payload

	id       string
	failures int
	added    int64 // in Unix milliseconds
	payload  string
}

// parseRecord parses a record and its metadata.
func parseRecord(record, meta string) stored {
	id, rest, _ := strings.Cut(record, " ")
	failures, rest, _ := strings.Cut(rest, " ")
	added, rest, ok := strings.Cut(rest, " ")
	n, err1 := strconv.ParseUint(failures, 10, 30)
	ms, err2 := strconv.ParseUint(added, 10, 53)
	if !ok || id == "" || err1 != nil || err2 != nil {
		return stored{id: id, corrupt: true, payload: record}
	}
	s := stored{id: id, failures: int(n), added: int64(ms), payload: rest}
	if meta != "" {
		s.setMetadata(meta)
	}
	return s
}

// setMetadata records that the job may have fields in the key meta. text is empty if it has no metadata.
func (s *stored) setMetadata(text string) {
	s.metadata = parseMetadata(text)
	s.hasMetadata = true
}

var errCorrupt = fmt.Errorf("%w: the job's record is corrupt", types.ErrDecode)

// decode converts s to a Job, whose Attempt is the number of failed attempts. If the value cannot be decoded, decode
// returns the job without it, and an error that matches types.ErrDecode.
func (q *Queue[T]) decode(s *stored) (Job[T], error) {
	if s.corrupt {
		return Job[T]{ID: s.id}, errCorrupt
	}
	job := Job[T]{ID: s.id, Attempt: s.failures, Added: time.UnixMilli(s.added), UniqueID: s.uniqueID, headers: s.headers}
	job.Scheduled = s.scheduledTime()
	v, err := q.codec.Decode([]byte(s.payload))
	if err != nil {
		return job, ensureIs(err, types.ErrDecode)
	}
	job.Value = v
	return job, nil
}

// ensureIs returns an error that matches both err and kind. Its message omits that of a custom codec, which may quote
// the value.
func ensureIs(err, kind error) error {
	if errors.Is(err, kind) {
		return err
	}
	return errs.Reword(kind.Error()+msgpack.Reason(err), errors.Join(kind, err))
}

// millis returns d in milliseconds, rounded up. It returns 0 if d is negative.
func millis(d time.Duration) int64 {
	if d <= 0 {
		return 0
	}
	return int64((d-1)/time.Millisecond) + 1
}
