package wal

import (
	"context"
	"errors"
	"sync"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/persist"
)

// prefetcher reads and verifies the records of a segment chain in its own goroutine while earlier records are being
// applied. It buffers a few blocks.
type prefetcher struct {
	from   files
	chain  []link
	after  int64
	blocks chan *block
	free   chan *block
	quit   chan struct{}
	end    readResult
	err    error // err and end are valid once blocks is closed
}

// prefetchBlocks is the number of buffers: one being applied, one being filled, and the rest to absorb differences
// in speed.
const prefetchBlocks = 4

// errQuit signals that the consumer has stopped reading.
var errQuit = errors.New("append-only log: internal signal: stop reading ahead, because replay needs no more records")

// readChain calls apply for each record after the given position in the log segments listed in chain, and returns
// where reading stopped. A record is valid only during the call. readChain stops early if apply fails or ctx is
// done.
func readChain(ctx context.Context, from files, chain []link, after int64, apply func(persist.Record) error) (readResult, error) {
	a := &prefetcher{
		from:   from,
		chain:  chain,
		after:  after,
		blocks: make(chan *block, prefetchBlocks),
		free:   make(chan *block, prefetchBlocks),
		quit:   make(chan struct{}),
	}
	for range prefetchBlocks {
		a.free <- new(block)
	}

	var reading sync.WaitGroup
	reading.Go(a.run)
	err := a.apply(ctx, apply)

	// If apply stopped early, the reader may be waiting for a free block. It must have returned before its result is
	// read.
	close(a.quit)
	reading.Wait()
	if err == nil {
		err = a.err
	}
	return a.end, err
}

// apply calls the function apply for each prefetched record, until the records run out, a call fails or ctx is
// done.
func (a *prefetcher) apply(ctx context.Context, apply func(persist.Record) error) error {
	for b := range a.blocks {
		if err := ctx.Err(); err != nil {
			return err
		}
		for i := range b.records {
			if err := apply(b.records[i]); err != nil {
				return err
			}
		}
		if invariants.Enabled {
			clear(b.bytes)
		}

		// The records alias the block, so it is returned only after all of them have been applied.
		a.free <- b
	}
	return ctx.Err()
}

// run reads the segments of the chain in order, stopping at the first error or corruption.
func (a *prefetcher) run() {
	defer close(a.blocks)
	a.end.last = a.after
	for i := range a.chain {
		a.end, a.err = a.link(i)
		a.end.at = i
		if a.err != nil || a.end.corruption != nil {
			return
		}
	}
}

// link reads the i'th of the log segments being prefetched. A segment with a corrupt header yields no records, and
// the corruption is reported in e.
func (a *prefetcher) link(i int) (e readResult, err error) {
	r, err := openReader(a.from, a.chain[i].fileName)
	if errors.As(err, &e.corruption) {
		e.last = a.end.last
		e.durable = e.last
		return e, nil
	}
	if err != nil {
		return e, err
	}
	r.skip = a.after
	r.limit = a.chain[i].limit
	if err = a.read(r); err == nil {
		e, err = r.conclude(i+1 == len(a.chain))
	}
	return e, errors.Join(err, r.close())
}

// read sends the records of r's segment to the consumer, one block at a time.
func (a *prefetcher) read(r *reader) error {
	for more := true; more; {
		var b *block
		select {
		case b = <-a.free:
		case <-a.quit:
			return errQuit
		}
		var err error
		if more, err = r.read(b); err != nil {
			return err
		}
		a.blocks <- b // never blocks: the channel can hold every block
	}
	return nil
}
