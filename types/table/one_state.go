package table

import (
	"context"
	"errors"
	"math"

	"github.com/residedb/reside/internal/table/storage"
)

// This file makes the results of a query that may need several steps come from one state of a table in this process.

// errSecondStep is returned by a scan that is limited to one step, and needs another.
var errSecondStep = errors.New("the query needs a second step")

// inOneState begins a scan of q and calls read, which must reset its results, because it may be called again. If the
// data is in this process, all steps of the last call have read the same state.
func (c *call) inOneState(ctx context.Context, q Query, read func() error) error {
	if err := c.beginScan(q, storage.Stale); err != nil {
		return err
	}
	if !c.readsChangingData() {
		return read()
	}

	// Most queries need only one step, which costs less than a snapshot.
	c.oneStep = true
	if c.query.limit == 0 {
		c.size = maxScanBatch
	}
	if err := read(); err != errSecondStep {
		return err
	}
	return c.readLong(ctx, q, read)
}

// readsChangingData reports whether c reads data in this process that can change between its steps.
func (c *call) readsChangingData() bool {
	e := c.storage.EngineOf(c.target)
	return c.snapshot == nil && e != nil && !e.Partial()
}

// readLong continues inOneState for a query that needs several steps.
func (c *call) readLong(ctx context.Context, q Query, read func() error) error {
	if err := c.readSnapshot(ctx, q, read); err == nil {
		return nil
	}

	// Other writers can make a snapshot lose its history or lack an index, which must not fail the query. So it reads in
	// one step after all, which they have to wait for. Any other error occurs again.
	for size := 4 * maxScanBatch; ; size = 4 * min(size, math.MaxInt/4) {
		if err := c.restartScan(q); err != nil {
			return err
		}
		if c.readsChangingData() {
			c.oneStep = true
			c.longStep = size
		}
		if err := read(); err != errSecondStep {
			return err
		}
	}
}

// readSnapshot calls read for a scan of q in a snapshot of its own.
func (c *call) readSnapshot(ctx context.Context, q Query, read func() error) error {
	if err := c.restartScan(q); err != nil {
		return err
	}
	e := c.storage.EngineOf(c.target)
	snapshots, err := storage.NewSnapshots(ctx, e, []*storage.Table{c.storage}, []int{c.target.DB})
	if err != nil {
		return err
	}
	c.snapshot = &snapshots[0]
	defer func() {
		c.releaseTx()
		c.snapshot.Close()
		c.snapshot = nil
	}()
	return read()
}

// restartScan begins the scan of q again.
func (c *call) restartScan(q Query) error {
	c.releaseTx()
	c.scan = scan{}
	return c.beginScan(q, storage.Stale)
}
