package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
)

// writer appends records to a segment.
type writer struct {
	coder
	file vfs.File
	head header
	size int64 // bytes written
	buf  []byte

	syncState syncState
}

// maxWriteBytes is the size at which a batch is split into several system calls, so that the buffer stays small. The
// effects of a record of that size are written from the caller's memory.
const maxWriteBytes = 512 << 10

// write encodes the records and writes them, with one system call for each maxWriteBytes or larger record.
func (w *writer) write(records []persist.Record) error {
	// Each record states the durable position. The more recent it is, the more corruption recovery can tell from a
	// torn tail.
	w.updateDurable()
	for len(records) > 0 {
		records = records[w.fill(records):]

		var err error
		if len(records) > 0 && isLarge(&records[0]) {
			err = w.flushWith(&records[0])
			records = records[1:]
		} else {
			err = w.flush()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isLarge reports whether the effects of r are written without being buffered.
func isLarge(r *persist.Record) bool { return len(r.Effects) >= maxWriteBytes }

// fill encodes records into the buffer until it is full or the next record is large, and returns their number.
func (w *writer) fill(records []persist.Record) (n int) {
	buf := w.buf
	for n < len(records) && len(buf) < maxWriteBytes && !isLarge(&records[n]) {
		buf = w.appendUnsealed(buf, &records[n], w.durable)
		n++
	}
	w.seal(buf[len(w.buf):])
	w.buf = buf
	return n
}

// flushWith writes the buffered records and then r, without copying its effects.
func (w *writer) flushWith(r *persist.Record) error {
	start := len(w.buf)
	w.buf = w.appendHead(w.buf, r, w.durable)
	w.sealHead(w.buf[start:], r.Effects)
	if err := w.flush(); err != nil {
		return err
	}
	return w.writeFile(r.Effects)
}

// add buffers r and writes the buffer once it reaches blockSize. The caller must call flush after the last record.
func (w *writer) add(r persist.Record) error {
	if isLarge(&r) {
		return w.flushWith(&r)
	}
	w.buf = w.append(w.buf, &r)
	if len(w.buf) < blockSize {
		return nil
	}
	return w.flush()
}

// flush writes the buffered records to the file.
func (w *writer) flush() error {
	err := w.writeFile(w.buf)
	w.buf = w.buf[:0]
	return err
}

func (w *writer) writeFile(b []byte) error {
	n, err := w.file.Write(b)
	w.size += int64(n)
	if err == nil && n < len(b) {
		err = io.ErrShortWrite
	}
	return err
}

// end closes the segment when the log is closed. If all records are durable, it first appends a marker that says
// so, which lets recovery distinguish corruption from an incomplete last write. Writing the marker is best effort.
func (w *writer) end() error {
	w.updateDurable()

	// A marker after records that are not synced could reach the disk before them, and recovery would then take a torn
	// tail for corruption.
	if w.durable < w.last {
		return w.close(fs.ErrClosed)
	}
	if w.last > w.head.position {
		w.buf = w.appendMark(w.buf)
		_ = w.flush()
	}
	return w.close(nil)
}

// makeSegment durably creates a segment with header h and the records that the callback fill writes. The slice
// memory serves as the write buffer. The segment number must not be reused even on error: if the directory sync
// failed, the file may reappear after a power failure.
func makeSegment(dir vfs.FS, h header, memory []byte, fill func(*writer) error) (out *writer, err error) {
	temp := h.name().String() + tempSuffix
	name := h.name().String()
	f, err := dir.Create(temp)
	if err != nil {
		return nil, err
	}

	out = &writer{coder: newCoder(h), file: f, head: h, buf: append(memory[:0], h.encode()...)}
	out.syncState.sem = make(chan struct{}, 1)
	if err = out.flush(); err == nil {
		err = fill(out)
	}

	// The content is synced before the rename. Under its final name the segment supersedes older records, and recovery
	// requires its header and all records that fill wrote.
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = publish(dir, temp, name)
	}

	if err == nil {
		out.file, err = dir.Open(name)
	}
	if err != nil {
		_ = dir.Remove(temp) // a leftover file is harmless and is removed later
		_ = dir.Remove(name)
		return nil, fmt.Errorf("append-only log: cannot create segment: %w", err)
	}
	out.durable = out.last
	return out, nil
}

// publish renames temp to name and syncs the directory.
func publish(d vfs.FS, temp, name string) error {
	if err := d.Rename(temp, name); err != nil {
		return err
	}
	return d.Sync()
}
