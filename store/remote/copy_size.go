package remote

import (
	"context"
	"errors"
	"iter"
	"strconv"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/store"
)

// This file finds the keys that are too large for DUMP, and reads them in pieces.

const (
	// A collection with more elements or bytes than these is large.
	maxWholeElements = 4096
	maxWholeBytes    = 512 << 10

	// These limit a piece, unless it has only one element. Some proxies refuse a request with 3,999 arguments.
	maxPieceArgs  = 3000
	maxPieceBytes = 256 << 10
)

// A collection has the commands for a type that can be copied in pieces.
type collection struct {
	length, scan, add string
	width             int // the number of strings in an element
}

var (
	hashCollection = &collection{length: "HLEN", scan: "HSCAN", add: "HSET", width: 2}
	setCollection  = &collection{length: "SCARD", scan: "SSCAN", add: "SADD", width: 1}
	zsetCollection = &collection{length: "ZCARD", scan: "ZSCAN", add: "ZADD", width: 2}

	collections = map[string]*collection{"hash": hashCollection, "set": setCollection, "zset": zsetCollection}
)

// findLarge sets the field large of each key that is a large collection in the source.
func (c *copier) findLarge(ctx context.Context, keys []*copyKey) error {
	var commands [][][]byte
	for _, k := range keys {
		commands = append(commands, stringArgs("TYPE", k.from))
	}
	types, err := c.from.readAll(ctx, commands)
	if err != nil {
		return err
	}

	// Each collection counts as large until both its length and its size are known to be small.
	var candidates []*copyKey
	commands = nil
	for i, k := range keys {
		k.large = collections[string(types[i].Text)]
		if k.large != nil {
			candidates = append(candidates, k)
			commands = append(commands, stringArgs(k.large.length, k.from))
		}
	}
	lengths, err := c.from.readAll(ctx, commands)
	if err != nil {
		return err
	}

	var short []*copyKey
	for i, k := range candidates {
		if lengths[i].N <= maxWholeElements {
			short = append(short, k)
		}
	}
	unmeasured, err := c.measureByMemory(ctx, short)
	if err != nil {
		return err
	}
	return inParallel(unmeasured, func(k *copyKey) error { return c.measureByScan(ctx, k) })
}

// measureByMemory clears the field large of each key that MEMORY USAGE shows to be small. It returns the keys for which
// the source refuses that command.
func (c *copier) measureByMemory(ctx context.Context, keys []*copyKey) (unmeasured []*copyKey, err error) {
	if c.noMemoryUsage {
		return keys, nil
	}
	var commands [][][]byte
	for _, k := range keys {
		// A sample could miss a few large values. The keys are short, so it is cheap to visit all elements.
		commands = append(commands, stringArgs("MEMORY", "USAGE", k.from, "SAMPLES", "0"))
	}
	sizes, err := c.from.readAll(ctx, commands)
	if err != nil {
		return nil, err
	}
	for i, k := range keys {
		if isError(sizes[i]) {
			c.noMemoryUsage = true
			unmeasured = append(unmeasured, k)
		} else if sizes[i].N <= maxWholeBytes {
			k.large = nil
		}
	}
	return unmeasured, nil
}

// measureByScan clears k.large if the elements of k have few bytes in all.
func (c *copier) measureByScan(ctx context.Context, k *copyKey) error {
	size := 0
	for page, err := range c.from.pages(ctx, k.from, k.large) {
		if errors.Is(err, store.ErrWrongType) { // the key has been replaced, so the next round measures it again
			break
		}
		if isRefusedCommand(err) { // it could not be read in pieces either
			break
		}
		if err != nil {
			return copyError(k.from, err)
		}
		size += textSize(page)
		if size > maxWholeBytes {
			return nil
		}
	}
	k.large = nil
	return nil
}

// pages yields the replies of a scan of the named collection, without their cursors. Elements may be repeated.
func (s *copySide) pages(ctx context.Context, name string, kind *collection) iter.Seq2[[]reply.Value, error] {
	return func(yield func([]reply.Value, error) bool) {
		// A server limits only the number of elements, so start with few, and adapt to their size.
		const maxGrowth = 8
		count := 2
		cursor := "0"
		var state command.RemoteScan
		for {
			args := stringArgs(kind.scan, name, cursor, "COUNT", strconv.Itoa(count))
			q := s.request(&primaryRead, []string{name}, args)
			q.Scan = &state
			v, err := s.Do(ctx, q)
			if err != nil {
				yield(nil, err)
				return
			}
			cursor = string(v.At(0).Text)
			page := v.At(1).Elems
			if !yield(page, nil) || cursor == "0" {
				return
			}

			// A page can exceed its count, and should still fit in one piece.
			elementSize := 1 + textSize(page)/max(len(page)/kind.width, 1)
			fitting := min(maxPieceArgs/kind.width, maxPieceBytes/elementSize) * 9 / 10
			count = max(min(count*maxGrowth, fitting), 1)
		}
	}
}

func textSize(values []reply.Value) (size int) {
	for i := range values {
		size += len(values[i].Text)
	}
	return size
}

// pieces splits page, which holds elements of this type, into parts that one command each may write.
func (c *collection) pieces(page []reply.Value) iter.Seq[[]reply.Value] {
	return func(yield func([]reply.Value) bool) {
		start := 0
		size := 0
		for i := 0; i < len(page); i += c.width {
			elementSize := textSize(page[i : i+c.width])
			full := i-start >= maxPieceArgs || size+elementSize > maxPieceBytes
			if full && i > start {
				if !yield(page[start:i]) {
					return
				}
				start = i
				size = 0
			}
			size += elementSize
		}
		if start < len(page) {
			yield(page[start:])
		}
	}
}

// addCommand returns the command that adds a piece to the named key.
func (c *collection) addCommand(name string, piece []reply.Value) [][]byte {
	args := append(make([][]byte, 0, 2+len(piece)), []byte(c.add), []byte(name))
	for i := range piece {
		args = append(args, piece[i].Text)
	}
	if c == zsetCollection { // ZSCAN returns each score after its member, as text that preserves it exactly
		for i := 2; i < len(args); i += 2 {
			args[i], args[i+1] = args[i+1], args[i]
		}
	}
	return args
}
