package disk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"slices"

	"github.com/residedb/reside/persist"
)

const (
	manifestMagic = "RNODE\n"
	formatVersion = 1
)

// manifest is the decoded form of the file that the package comment describes.
type manifest struct {
	identity []byte
	position int64
	segments []segment
	shards   []Update
}

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

func (m *manifest) encode() []byte {
	b := binary.LittleEndian.AppendUint16([]byte(manifestMagic), formatVersion)
	b = appendString(b, string(m.identity))
	b = appendNumbers(b, uint64(m.position), uint64(len(m.segments)))
	for _, s := range m.segments {
		b = appendString(b, s.name)
	}
	for i := range m.shards {
		b = appendUpdate(b, &m.shards[i])
	}
	return binary.LittleEndian.AppendUint32(b, checksum(b))
}

func decodeManifest(b []byte) (decoded manifest, err error) {
	const start = len(manifestMagic) + 2
	end := len(b) - crc32.Size
	if end < start || !bytes.HasPrefix(b, []byte(manifestMagic)) {
		return decoded, corrupt(manifestName, "the file is not a node's manifest")
	}
	if checksum(b[:end]) != binary.LittleEndian.Uint32(b[end:]) {
		return decoded, corrupt(manifestName, "checksum mismatch")
	}

	// The version is read after the checksum, so that corruption is not reported as a newer format.
	if v := binary.LittleEndian.Uint16(b[len(manifestMagic):]); v > formatVersion {
		return decoded, fmt.Errorf("%w: %s has version %d; upgrade this node", persist.ErrVersion, manifestName, v)
	}

	d := decoder{rest: b[start:end]}
	decoded.identity = d.bytes()
	decoded.position = int64(d.number())
	for n := d.number(); n > 0 && !d.failed; n-- {
		s, ok := parseSegment(string(d.bytes()))
		d.check(ok)
		decoded.segments = append(decoded.segments, s)
	}
	var ok bool
	decoded.shards, ok = decodeBatch(d.rest)
	if !ok || d.failed {
		return decoded, corrupt(manifestName, "a field is malformed")
	}
	return decoded, nil
}

func corrupt(file, reason string) error { return &persist.CorruptionError{File: file, Reason: reason} }

func (d *Dir) readManifest() (manifest, error) {
	f, err := d.fs.Open(manifestName)
	if err != nil {
		return manifest{}, err
	}
	b, err := io.ReadAll(f)
	if err = errors.Join(err, f.Close()); err != nil {
		return manifest{}, err
	}
	return decodeManifest(b)
}

// writeManifest durably replaces the manifest. The log must be durable up to d.position. After an error, recovery may
// find either manifest.
func (d *Dir) writeManifest(identity []byte) error {
	if err := d.Check(); err != nil { // the new file would hide the loss of the old one
		return err
	}

	m := manifest{identity: identity, position: d.position, segments: d.segments}
	for _, id := range slices.Sorted(maps.Keys(d.shards)) {
		s := d.shards[id]
		m.shards = append(m.shards, Update{
			Shard: id, Reset: true, Member: s.Member, Epoch: s.Epoch, Snapshot: &s.Snapshot, State: s.State,
		})
	}

	err := d.fs.writeFile(manifestName, func(w io.Writer) error {
		_, err := w.Write(m.encode())
		return err
	})

	// After an error it is unknown which manifest is on disk, so prepare must write it again before the next batch.
	d.manifestStale = err != nil
	return err
}
