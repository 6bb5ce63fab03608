package vfs

import (
	"io"
	"io/fs"
	"os"
)

// osFile implements File for an operating system file. It does not use O_APPEND, with which Windows cannot
// truncate, so Write seeks to the end itself. The os.File is not embedded, because io.Copy would use its ReadFrom
// and WriteTo and bypass that.
type osFile struct {
	file     *os.File
	read     int64        // offset of the next Read; Write uses the descriptor's offset
	readOnly error        // why the file could not be opened for writing
	tracked  *trackedFile // nil unless the directory is locked
}

func (f *osFile) Read(b []byte) (int, error) {
	n, err := f.file.ReadAt(b, f.read)
	f.read += int64(n)
	if n > 0 {
		return n, nil // the next call returns the EOF or error
	}
	return n, err
}

func (f *osFile) ReadAt(b []byte, at int64) (int, error) { return f.file.ReadAt(b, at) }

func (f *osFile) Write(b []byte) (int, error) {
	if f.readOnly != nil {
		return 0, f.readOnly
	}
	end, err := f.file.Seek(0, io.SeekEnd)
	if err == nil {
		err = f.tracked.beginResize(end)
	}
	if err != nil {
		return 0, err
	}
	n, err := f.file.Write(b)
	f.tracked.endResize(end + int64(n))
	return n, err
}

func (f *osFile) Size() (int64, error) {
	info, err := f.file.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (f *osFile) Truncate(size int64) error {
	if f.readOnly != nil {
		return f.readOnly
	}
	now, err := f.Size()
	if err != nil {
		return err
	}
	if size < 0 || size > now {
		return pathError("truncate", f.file.Name(), fs.ErrInvalid)
	}
	if err := f.tracked.beginResize(now); err != nil {
		return err
	}
	if err = f.file.Truncate(size); err == nil {
		now = size
	}
	f.tracked.endResize(now)
	return err
}

func (f *osFile) Sync() error {
	if err := f.file.Sync(); err != nil {
		return err
	}
	return f.tracked.check()
}

func (f *osFile) Close() error { return f.file.Close() }
