package disk

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
)

const (
	sumsSuffix   = ".sums"
	maxSumsBytes = 64 << 10
)

// SaveSums durably stores the checksums of a shard's log beside a result of SaveSnapshot, and for as long as that file
// exists. It must precede the snapshot's use in an Update. On error it discards the snapshot.
func (d *Dir) SaveSums(snapshot string, sums []byte) error {
	err := d.fs.writeFile(snapshot+sumsSuffix, func(w io.Writer) error {
		_, err := w.Write(binary.LittleEndian.AppendUint32(slices.Clip(sums), checksum(sums)))
		return err
	})
	if err != nil {
		d.Discard(snapshot)
		return fmt.Errorf("cannot save the checksums of a snapshot: %w", err)
	}
	return nil
}

// Sums returns the bytes that SaveSums has stored, or nil if they are missing or unreadable. The caller must check that
// they belong to the snapshot, because a version that ignores them may have reused its name.
func (d *Dir) Sums(snapshot string) []byte {
	if snapshot == "" {
		return nil
	}
	f, err := d.fs.Open(snapshot + sumsSuffix)
	if err != nil {
		return nil
	}
	b, err := io.ReadAll(io.LimitReader(f, maxSumsBytes))
	_ = f.Close() // the file was only read

	end := len(b) - crc32.Size
	if err != nil || end < 0 || checksum(b[:end]) != binary.LittleEndian.Uint32(b[end:]) {
		return nil
	}
	return b[:end]
}
