package remote

import (
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/store"
)

// This file distinguishes writes from expirations. The source reports both alike, and its keys and fields continue to
// expire after the writers have stopped. It also reports the writes to its other databases.

var errWritten = errors.New("the key was written")

// anyWritten reports whether one of the given keys of the source may differ from its copy by more than expirations.
func (c *copier) anyWritten(ctx context.Context, changed map[string]bool) (bool, error) {
	names := slices.DeleteFunc(slices.Collect(maps.Keys(changed)), c.isInternal)

	// Tables and queues use no TTLs, and comparing a large one would prolong the cutover.
	for _, name := range names {
		if _, ok := protected.PrefixOf(name); !ok {
			continue
		}
		written, err := c.existsOnEitherSide(ctx, copyKey{from: name, to: c.prefixes.Rename(name)})
		if written || err != nil {
			return written, err
		}
	}

	err := inParallel(names, func(name string) error {
		differs, err := c.differs(ctx, copyKey{from: name, to: c.prefixes.Rename(name)})
		if differs {
			return errWritten
		}
		return copyError(name, err)
	})
	if errors.Is(err, errWritten) {
		return true, nil
	}
	return false, err
}

func (c *copier) existsOnEitherSide(ctx context.Context, k copyKey) (bool, error) {
	v, err := c.from.read(ctx, stringArgs("EXISTS", k.from))
	if err != nil || v.N > 0 {
		return err == nil, copyError(k.from, err)
	}
	v, err = c.to.read(ctx, stringArgs("EXISTS", k.to))
	return v.N > 0, copyError(k.to, err)
}

// differs reports whether k may have different values on the two sides, apart from what has expired on either.
func (c *copier) differs(ctx context.Context, k copyKey) (bool, error) {
	seed := maphash.MakeSeed()
	source, sourceErr := c.from.parts(ctx, k.from, seed)
	copied, copiedErr := c.to.parts(ctx, k.to, seed)
	err := errors.Join(sourceErr, copiedErr)
	if errors.Is(err, store.ErrWrongType) || isRefusedCommand(err) { // copying the key again is always correct
		return true, nil
	}
	if err != nil {
		return false, err
	}

	// The parts that only one side has must all have expired by now.
	var latest int64
	for p := range source {
		if !copied[p] {
			latest = max(latest, p.deadline)
		}
	}
	for p := range copied {
		if !source[p] {
			latest = max(latest, p.deadline)
		}
	}
	if latest == 0 || latest == never {
		return latest == never, nil
	}
	return latest > c.from.now(ctx) && latest > c.to.now(ctx), nil
}

// never is the deadline of a part without a TTL.
const never = math.MaxInt64

// A keyPart identifies something that expires at once: a field of a hash, or a key of another type.
type keyPart struct {
	digest   uint64
	deadline int64 // in Unix milliseconds
}

// parts returns the parts of the named key. Only hashes are read, so the part of another type equals no other part.
func (s *copySide) parts(ctx context.Context, name string, seed maphash.Seed) (map[keyPart]bool, error) {
	v, err := s.read(ctx, stringArgs("TYPE", name))
	kind := string(v.Text)
	if err != nil || kind == "none" {
		return nil, err
	}
	v, err = s.read(ctx, stringArgs("PEXPIRETIME", name))
	if err != nil || v.N == ttlOfMissing {
		return nil, err
	}
	keyDeadline := orNever(v.N)
	if kind != "hash" {
		return map[keyPart]bool{{maphash.String(seed, s.role), keyDeadline}: true}, nil
	}

	type field struct {
		name, value           string
		deadline, keyDeadline int64
	}
	parts := map[keyPart]bool{}
	for page, err := range s.pages(ctx, name, hashCollection) {
		if err != nil {
			return nil, err
		}
		for piece := range hashCollection.pieces(page) {
			deadlines, err := s.fieldDeadlines(ctx, name, piece)
			if err != nil {
				return nil, err
			}
			for i, deadline := range deadlines {
				if deadline == ttlOfMissing {
					continue
				}
				f := field{string(piece[2*i].Text), string(piece[2*i+1].Text), orNever(deadline), keyDeadline}
				parts[keyPart{maphash.Comparable(seed, f), min(f.deadline, keyDeadline)}] = true
			}
		}
	}
	return parts, nil
}

func orNever(deadline int64) int64 {
	if deadline <= 0 {
		return never
	}
	return deadline
}

// now returns the server's time in Unix milliseconds, or that of this process if the server does not tell. Store.Now
// may write a temporary key, which the source would report as a change.
func (s *copySide) now(ctx context.Context) int64 {
	v, err := s.call(ctx, s.request(&command.Info{Name: "time"}, nil, stringArgs("TIME")))
	if err != nil {
		return time.Now().UnixMilli()
	}
	seconds, _ := strconv.ParseInt(string(v.At(0).Text), 10, 64)
	micros, _ := strconv.ParseInt(string(v.At(1).Text), 10, 64)
	return seconds*1000 + micros/1000
}
