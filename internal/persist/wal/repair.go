package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/residedb/reside/persist"
)

// drop repairs the log by removing everything from end.corruption onward, and saves the affected files as
// *.damaged. Later segments are removed first, so that a crash during repair never leaves a log that looks intact
// but has a gap.
func (l *Log) drop(chain []link, end readResult) (dropped []*persist.CorruptionError, err error) {
	for i := len(chain) - 1; i > end.at; i-- {
		d := &persist.CorruptionError{
			File:   chain[i].String(),
			Reason: "segment cannot be replayed because an earlier segment is corrupt",
		}
		if err := l.quarantine(chain[i].fileName, d); err != nil {
			return nil, err
		}
		dropped = append(dropped, d)
	}

	// The corrupt segment is changed last, so that the next Replay still finds the corruption if this one is
	// interrupted. A segment without a valid header cannot be truncated to a valid file.
	d := end.corruption
	if end.offset < headerSize {
		err = l.quarantine(chain[end.at].fileName, d)
	} else {
		err = l.backupAndTruncate(chain[end.at].fileName, end.offset, d)
	}
	if err != nil {
		return nil, err
	}
	dropped = append(dropped, d)
	slices.Reverse(dropped)
	return dropped, l.listAgain()
}

// dropAll renames every segment to *.damaged. It is used when the log lacks the first record that replay needs, the
// one after the given position.
func (l *Log) dropAll(after int64) (dropped []*persist.CorruptionError, err error) {
	for _, s := range l.segments {
		d := &persist.CorruptionError{
			File:   s.String(),
			Reason: fmt.Sprintf("record %d is missing before this segment", after+1),
		}
		if err := l.quarantine(s.fileName, d); err != nil {
			return nil, err
		}
		dropped = append(dropped, d)
	}
	return dropped, l.listAgain()
}

// quarantine renames segment n to an unused *.damaged name and stores its size in d.Dropped.
func (l *Log) quarantine(n fileName, d *persist.CorruptionError) (err error) {
	if d.Dropped, err = sizeOf(directory{l.fs}, n.String()); err != nil {
		return err
	}
	to, err := l.freeName(n.String() + damagedSuffix)
	if err != nil {
		return err
	}
	return publish(l.fs, n.String(), to)
}

// backupAndTruncate copies segment n to a *.damaged file and then truncates the segment at offset. It stores the
// number of bytes removed in d.Dropped.
func (l *Log) backupAndTruncate(n fileName, offset int64, d *persist.CorruptionError) error {
	// The copy must be durable first, because the truncation destroys records that may still be recoverable.
	size, err := l.backup(n)
	if err != nil {
		return err
	}
	d.Dropped = size - offset
	return l.truncate(n, offset)
}

// backup durably copies segment n to an unused *.damaged name and returns its size.
func (l *Log) backup(n fileName) (size int64, err error) {
	from, err := l.fs.Open(n.String())
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	to, err := l.freeName(n.String() + damagedSuffix)
	if err != nil {
		return 0, err
	}
	f, err := l.fs.Create(to)
	if err != nil {
		return 0, err
	}
	if size, err = io.Copy(f, from); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return 0, errors.Join(err, l.fs.Remove(to))
	}
	return size, l.fs.Sync()
}

// freeName returns s, with a number appended if necessary to avoid overwriting an existing file.
func (l *Log) freeName(s string) (string, error) {
	name := s
	for i := 2; ; i++ {
		f, err := l.fs.Open(name)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return name, nil
		case err != nil:
			return "", err
		}
		if err := f.Close(); err != nil {
			return "", err
		}
		name = fmt.Sprintf("%s%d", s, i)
	}
}
