package engine

import "context"

// This file keeps a replica that has yet to receive its primary's data from reporting every key as missing.

// ExpectFirstSync makes CheckSynced fail until MarkSynced is called, unless the engine has data. There must be no
// concurrent writes.
func (e *Engine) ExpectFirstSync() {
	if !e.IsEmpty() {
		return
	}
	synced := make(chan struct{})
	if e.firstSync.CompareAndSwap(nil, &synced) {
		e.slowPath.Add(1)
	}
}

// MarkSynced records that the engine has the data of its primary, or no longer has a primary.
func (e *Engine) MarkSynced() {
	if synced := e.firstSync.Swap(nil); synced != nil {
		e.slowPath.Add(-1)
		close(*synced)
	}
}

// CheckSynced returns ErrNotSynced if the engine is waiting for its first sync.
func (e *Engine) CheckSynced() error {
	if e.firstSync.Load() != nil {
		return ErrNotSynced
	}
	return nil
}

// AwaitSynced waits until CheckSynced would return nil. It fails if ctx is done or the engine is closed.
func (e *Engine) AwaitSynced(ctx context.Context) error {
	synced := e.firstSync.Load()
	if synced == nil {
		return nil
	}
	select {
	case <-*synced:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-e.Done():
		return e.Err()
	}
}
