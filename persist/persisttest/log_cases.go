package persisttest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"

	"github.com/residedb/reside/persist"
)

// wantError returns a test failure if err, the result of the described call, is nil.
func wantError(call string, err error) error {
	if err == nil {
		return fmt.Errorf("%s was accepted", call)
	}
	return nil
}

func emptyLog(p *logFixture) error {
	for _, history := range []string{"", oneHistory} {
		l := p.open()
		found, err := l.Replay(p.ctx, history, 7, func(r persist.Record) error {
			return fmt.Errorf("Replay of an empty log applied record %d, want no records", r.Position)
		})
		if err = errors.Join(err, l.Close()); err != nil {
			return err
		}
		if found.History != "" || found.Position != 7 || found.Records != 0 {
			return fmt.Errorf("Replay of an empty log returned %+v, want only Position to be set", found)
		}
	}
	return nil
}

func notBegun(p *logFixture) error {
	l := p.open()
	return errors.Join(
		wantError("Append before Begin", l.Append([]persist.Record{{Position: 1}})),
		wantError("Sync before Begin", l.Sync()),
		l.Close())
}

func appended(p *logFixture) error {
	l := p.open()
	err := errors.Join(p.begin(l, oneHistory, 0), p.append(l, 100), p.append(l, 10, 1000, 10), l.Sync(), l.Sync(), p.append(l), p.append(l, 50), l.Close())
	if err != nil {
		return err
	}
	return p.verify()
}

func leftOut(p *logFixture) error {
	for after := int64(0); after <= p.last()+3; after++ {
		l := p.open()
		if err := errors.Join(p.replay(l, after), l.Close()); err != nil {
			return err
		}
	}
	return nil
}

func continuesAfterReopen(p *logFixture) error {
	for i := range 5 {
		err := p.use(int64(i), func(l persist.Log) error { return errors.Join(p.append(l, 20, 20), p.append(l, 20)) })
		if err != nil {
			return err
		}
	}
	l := p.open()
	found, err := l.Replay(p.ctx, "", 0, func(persist.Record) error { return nil })
	if err == nil && found.History != oneHistory {
		err = fmt.Errorf("Replay returned history %q, want %q", found.History, oneHistory)
	}
	return errors.Join(err, l.Close(), p.verify())
}

func extremes(p *logFixture) error {
	err := p.use(0, func(l persist.Log) error {
		n := len(p.records)
		for _, clock := range []int64{0, -1, math.MaxInt64, math.MinInt64, 1} {
			p.make(0)
			p.records[len(p.records)-1].Clock = clock
		}
		p.records[n+1].Effects = nil
		p.records[n+3].Effects = make([]byte, 100)
		return errors.Join(p.lend(l, p.records[n:]), p.append(l, 1<<20), p.append(l, 3<<20, 1, 700<<10), p.append(l, 1))
	})
	return errors.Join(err, p.verify())
}

func largeBatch(p *logFixture) error {
	err := p.use(0, func(l persist.Log) error {
		sizes := make([]int, 5000)
		for i := range sizes {
			sizes[i] = i % 200
		}
		return errors.Join(p.append(l, sizes...), p.append(l, 1))
	})
	return errors.Join(err, p.verify())
}

func begunAgain(p *logFixture) error {
	err := p.use(p.last(), func(l persist.Log) error {
		for range 4 {
			if err := errors.Join(p.begin(l, p.history, p.last()), p.begin(l, p.history, p.last()), p.append(l, 30, 30)); err != nil {
				return err
			}
		}
		return nil
	})
	return errors.Join(err, p.verify())
}

// gapless checks that the log rejects an out-of-sequence record and then rejects all writes until Begin.
func gapless(p *logFixture) error {
	err := p.use(0, func(l persist.Log) error {
		next := p.last() + 1
		for _, batch := range [][]persist.Record{{{Position: next + 1}}, {{Position: 0}}, {{Position: -next}}} {
			err := errors.Join(
				wantError("a record with a gap before it", l.Append(batch)),
				wantError("Append after an error", l.Append([]persist.Record{{Position: next}})),
				wantError("Sync after an error", l.Sync()),
				p.begin(l, p.history, next-1))
			if err != nil {
				return err
			}
		}
		return p.append(l, 10, 10)
	})
	return errors.Join(err, p.verify())
}

func twice(p *logFixture) error {
	err := p.use(0, func(l persist.Log) error {
		if err := p.append(l, 10, 10); err != nil {
			return err
		}
		return errors.Join(
			wantError("a duplicate record", l.Append(p.records[len(p.records)-1:])),
			p.begin(l, p.history, p.last()),
			p.append(l, 10))
	})
	return errors.Join(err, p.verify())
}

func applyFails(p *logFixture) error {
	errNo := errors.New("no")
	n := 0
	l := p.open()
	_, err := l.Replay(p.ctx, p.history, p.trimmed, func(persist.Record) error {
		n++
		if n == 3 {
			return errNo
		}
		return nil
	})
	if !errors.Is(err, errNo) || n != 3 {
		return fmt.Errorf("Replay called apply %d times and returned %w, want it to stop with the error of apply's third call", n, errors.Join(err, l.Close()))
	}
	return errors.Join(l.Close(), p.verify())
}

func cancelledReplay(p *logFixture) error {
	ctx, cancel := context.WithCancel(p.ctx)
	cancel()
	l := p.open()
	_, err := l.Replay(ctx, p.history, p.trimmed, func(persist.Record) error { return nil })
	if !errors.Is(err, context.Canceled) {
		return errors.Join(fmt.Errorf("Replay with a canceled context returned %w, want context.Canceled", err), l.Close())
	}
	return errors.Join(l.Close(), p.verify())
}

func sizes(p *logFixture) error {
	return p.use(0, func(l persist.Log) error {
		before := l.Size()
		end := make(chan struct{})
		var asking sync.WaitGroup
		asking.Go(func() {
			for {
				select {
				case <-end:
					return
				default:
					_ = l.Size()
				}
			}
		})
		var err error
		for range 100 {
			err = errors.Join(err, p.append(l, 1000))
		}
		close(end)
		asking.Wait()
		if grown := l.Size() - before; grown < 100_000/2 {
			return errors.Join(err, fmt.Errorf("Size grew by %d after 100000 bytes were appended, want at least 50000", grown))
		}
		return errors.Join(err, l.Sync())
	})
}

func trimmed(p *logFixture) error {
	err := p.use(0, func(l persist.Log) error {
		middle := p.last()
		err := errors.Join(p.begin(l, p.history, middle), p.append(l, 10, 10, 10), l.Trim(middle-5))
		p.trimmed = max(p.trimmed, middle-5)
		err = errors.Join(err, p.append(l, 10), l.Trim(middle), l.Trim(middle), l.Trim(1), p.append(l, 10))
		p.trimmed = max(p.trimmed, middle)
		return err
	})
	return errors.Join(err, p.verify())
}

// randomCalls checks that the log holds the expected records after random sequences of Append, Sync, Begin and
// Trim.
func randomCalls(p *logFixture) error {
	for seed := range uint64(10) {
		rng := rand.New(rand.NewPCG(seed, 0))
		for range 3 {
			err := p.use(p.trimmed, func(l persist.Log) error { return p.someCalls(l, rng) })
			if err = errors.Join(err, p.verify()); err != nil {
				return fmt.Errorf("seed %d: %w", seed, err)
			}
		}
	}
	return nil
}

func (p *logFixture) someCalls(l persist.Log, rng *rand.Rand) (err error) {
	for range 50 {
		switch n := rng.IntN(20); {
		case n < 12:
			list := make([]int, rng.IntN(10))
			for i := range list {
				list[i] = rng.IntN(300)
			}
			err = p.append(l, list...)
		case n < 15:
			err = l.Sync()
		case n < 18:
			err = p.begin(l, p.history, p.last())
		default:
			p.trimmed += rng.Int64N(p.last() - p.trimmed + 1)
			err = l.Trim(p.trimmed)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// beginAfterGap checks that the log can begin at a position past its last record, and that replay across the gap
// fails.
func beginAfterGap(p *logFixture) error {
	before := p.last()
	err := p.use(p.trimmed, func(l persist.Log) error {
		return errors.Join(p.append(l, 10), p.begin(l, p.history, before+100), p.append(l, 10, 10))
	})
	if err = errors.Join(err, p.verify()); err != nil {
		return err
	}
	l := p.open()
	_, err = l.Replay(p.ctx, p.history, before, func(r persist.Record) error {
		if r.Position > before+1 {
			return fmt.Errorf("Replay applied record %d after a gap", r.Position)
		}
		return nil
	})
	switch {
	case err == nil:
		err = errors.New("Replay did not report a gap")
	case errors.Is(err, persist.ErrGap), errors.Is(err, persist.ErrCorrupt):
		err = nil
	}
	return errors.Join(err, l.Close())
}

// histories checks that the log can switch to another history ID at any position, after which replay with the old
// ID fails.
func histories(p *logFixture) error {
	at := p.last() / 2
	err := p.use(p.last(), func(l persist.Log) error {
		return errors.Join(p.begin(l, otherHistory, at), p.append(l, 10, 10))
	})
	if err = errors.Join(err, p.verify()); err != nil {
		return err
	}
	l := p.open()
	_, err = l.Replay(p.ctx, oneHistory, at, func(persist.Record) error { return nil })
	if !errors.Is(err, persist.ErrHistory) {
		return errors.Join(fmt.Errorf("Replay with a different history ID returned %w, want persist.ErrHistory", err), l.Close())
	}
	return l.Close()
}

func closed(p *logFixture) error {
	l := p.open()
	err := errors.Join(p.replay(l, p.last()), p.begin(l, p.history, p.last()), p.append(l, 10), l.Close())
	return errors.Join(err,
		wantError("Append after Close", l.Append([]persist.Record{{Position: p.last() + 1}})),
		wantError("Sync after Close", l.Sync()),
		p.verify())
}
