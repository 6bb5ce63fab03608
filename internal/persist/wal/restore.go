package wal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/residedb/reside/persist"
)

// Range selects the records of a history for ReplayRange. The fields are documented at appendlog.Range.
type Range struct {
	History string
	After   int64
	UpTo    int64
	Until   int64
}

// errBeyond stops replay at the end of the requested range.
var errBeyond = errors.New("append-only log: internal signal: stop replay, because it has reached the end of the requested range")

// ReplayRange calls apply for each record in the given range, in order. It is documented at appendlog.ReplayRange.
func ReplayRange(ctx context.Context, want Range, apply func(persist.Record) error, from ...fs.FS) (persist.Recovery, error) {
	return replayRange(ctx, want, apply, multiFS(from))
}

func replayRange(ctx context.Context, want Range, apply func(persist.Record) error, from files) (persist.Recovery, error) {
	found := persist.Recovery{Position: want.After}
	chain, err := chainIn(from, want)
	if err != nil {
		return found, err
	}
	if len(chain) == 0 {
		return found, want.missing(found)
	}

	found.History = chain[0].history
	take := func(r persist.Record) error {
		afterTime := want.Until != 0 && r.Clock > want.Until
		afterPosition := want.UpTo != 0 && r.Position > want.UpTo
		if afterTime || afterPosition {
			return errBeyond
		}
		if err := apply(r); err != nil {
			return err
		}
		found.Position = r.Position
		found.Records++
		return nil
	}

	end, err := readChain(ctx, from, chain, want.After, take)
	switch {
	case err == nil && end.gap:
		return found, fmt.Errorf("%w: the log ends at position %d and resumes at %d, as after a restore or a disk failure; "+
			"start from a later backup, or stop at position %[2]d", persist.ErrGap, end.last, chain[end.at].limit+1)
	case err == nil && end.corruption != nil:
		return found, end.corruption
	}

	var kept []tailEntry
	if err == nil {
		kept, err = replayTailBuffer(from, chain[len(chain)-1].fileName, end, found.Position, take)
	}
	switch {
	case errors.Is(err, errBeyond):
		return found, nil
	case err != nil:
		return found, err
	}

	found.Torn = end.torn
	if end.torn > 0 && len(kept) == 0 {
		found.Lost = end.last + 1
	}
	return found, want.missing(found)
}

// missing returns persist.ErrGap if replay ended before want.UpTo.
func (want Range) missing(found persist.Recovery) error {
	if found.Position < want.UpTo {
		return fmt.Errorf("%w: log ends at position %d, but %d was requested", persist.ErrGap, found.Position, want.UpTo)
	}
	return nil
}

// chainIn returns the log segments, among the given files, that hold the requested range of records. The last
// segment is limited to want.UpTo.
func chainIn(from files, want Range) (chain []link, err error) {
	all, err := from.names()
	if err != nil {
		return nil, err
	}
	names := segments(all)
	if want.History == "" {
		if want.History, err = onlyHistory(names); err != nil {
			return nil, err
		}
	}
	if want.UpTo != 0 && want.UpTo <= want.After {
		return nil, nil
	}
	if len(names) > 0 && len(liveSegments(names, want.History)) == 0 {
		return nil, fmt.Errorf("%w: no log segment has the requested history ID %s; "+
			"if the store has been restored, start from a backup that was taken after that", persist.ErrHistory, want.History)
	}
	chain, err = chainOf(names, want.History, want.After)
	if err != nil || want.UpTo == 0 {
		return chain, err
	}
	for len(chain) > 1 && chain[len(chain)-1].position >= want.UpTo {
		chain = chain[:len(chain)-1]
	}
	if n := len(chain); n > 0 {
		chain[n-1].limit = min(chain[n-1].limit, want.UpTo)
	}
	return chain, nil
}

// onlyHistory returns the history ID shared by all the named segments, or persist.ErrHistory if they differ.
func onlyHistory(names []fileName) (history string, err error) {
	for _, n := range names {
		if history != "" && n.history != history {
			return "", fmt.Errorf("%w: the log segments have different history IDs, %s and %s: "+
				"start from a backup, whose ID selects one", persist.ErrHistory, history, n.history)
		}
		history = n.history
	}
	return history, nil
}
