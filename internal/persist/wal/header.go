package wal

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"

	"github.com/cespare/xxhash/v2"

	"github.com/residedb/reside/persist"
)

const (
	magic   = "RALOG\n" // distinct from any text file and from our other formats
	version = 1

	prefixSize = 16 // magic, version, checksum of both
	headerSize = 64
)

// header is the header of a segment file.
type header struct {
	history  string
	position int64
	durable  int64
	number   int64
}

// encode returns the on-disk form of the segment header.
func (h header) encode() []byte {
	b := make([]byte, 0, headerSize)
	b = append(b, magic...)
	b = binary.LittleEndian.AppendUint16(b, version)
	b = binary.LittleEndian.AppendUint64(b, xxhash.Sum64(b))
	history, _ := hex.DecodeString(h.history) // validated by Begin
	b = append(b, history...)
	b = binary.LittleEndian.AppendUint64(b, uint64(h.position))
	b = binary.LittleEndian.AppendUint64(b, uint64(h.durable))
	b = binary.LittleEndian.AppendUint64(b, uint64(h.number))
	return binary.LittleEndian.AppendUint64(b, xxhash.Sum64(b))
}

// salt returns the value that is XORed into the checksums of the segment's records.
func (h header) salt() uint64 { return xxhash.Sum64(h.encode()) }

// name returns the file name of the segment.
func (h header) name() fileName { return fileName{h.history, h.position, h.number} }

// readHeader reads the header of a file and checks it against the file's name.
func readHeader(f io.ReaderAt, name fileName) (h header, err error) {
	b := make([]byte, headerSize)
	n, err := f.ReadAt(b, 0)
	if err != nil && err != io.EOF {
		return h, err
	}
	h, offset, why, err := parseHeader(b[:n])
	switch {
	case err != nil:
		return h, fmt.Errorf("%s: %w", name, err)
	case why == "" && h.name() != name:
		offset = prefixSize
		why = "file name does not match the header, which implies " + h.name().String()
	}
	if why != "" {
		return h, &persist.CorruptionError{File: name.String(), Offset: offset, Reason: why}
	}
	return h, nil
}

// parseHeader decodes the segment header in data. If it is corrupt, why gives the reason and offset the location. err
// is non-nil only if the format version is too new.
func parseHeader(data []byte) (hdr header, offset int64, why string, err error) {
	switch {
	case len(data) < prefixSize:
		return hdr, int64(len(data)), "segment header is truncated", nil
	case string(data[:len(magic)]) != magic:
		return hdr, 0, "not a log segment", nil
	case binary.LittleEndian.Uint64(data[8:]) != xxhash.Sum64(data[:8]):
		return hdr, 0, "format version checksum mismatch", nil
	}

	switch v := binary.LittleEndian.Uint16(data[len(magic):]); {
	case v > version:
		return hdr, 0, "", fmt.Errorf("%w: file has version %d, but the newest supported version is %d",
			persist.ErrVersion, v, version)
	case v < version:
		return hdr, int64(len(magic)), fmt.Sprintf("invalid format version %d", v), nil
	case len(data) < headerSize:
		return hdr, int64(len(data)), "segment header is truncated", nil
	case binary.LittleEndian.Uint64(data[headerSize-8:]) != xxhash.Sum64(data[:headerSize-8]):
		return hdr, prefixSize, "header checksum mismatch", nil
	}

	hdr = header{
		history:  hex.EncodeToString(data[16:32]),
		position: int64(binary.LittleEndian.Uint64(data[32:])),
		durable:  int64(binary.LittleEndian.Uint64(data[40:])),
		number:   int64(binary.LittleEndian.Uint64(data[48:])),
	}
	if hdr.position < 0 || hdr.durable < hdr.position || hdr.number < 0 {
		return hdr, prefixSize, "header has invalid positions", nil
	}
	return hdr, 0, "", nil
}
