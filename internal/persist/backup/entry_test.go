package backup

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/cespare/xxhash/v2"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
)

// sample returns an entry with the given records, which follow position 7, and its body.
func sample(records ...persist.Record) (Entry, []byte) {
	var b batch
	b.reset(0)
	b.add(records)
	base := Snapshot{Name: newSnapshotName(2), Size: 100, Position: 5, Entry: 3, From: 2, Claim: 1}
	e := Entry{
		Sequence: 4, ID: newID(), Previous: newID(), Writer: newID(), Kind: KindRecords, History: strings.Repeat("0", 32),
		After: 7, Position: 7 + int64(len(records)), Base: base, Oldest: base, Claim: 1,
	}
	return e, b.finish()
}

func TestRecordsRoundTrip(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	var want []persist.Record
	for i, size := range []int{0, 1, blockSize - 1, blockSize, 3*blockSize + 1, 10} {
		r := persist.Record{Position: 8 + int64(i), Clock: 1e12 - int64(i%2*500), Effects: make([]byte, size)}
		_, _ = random.Read(r.Effects)
		want = append(want, r)
	}
	e, body := sample(want...)

	in := bytes.NewReader(append(e.encode(body), body...))
	decoded, err := readHeader(in, e.Sequence)
	require.NoError(t, err)
	require.Equal(t, e, decoded)
	body, err = readBody(in, &decoded)
	require.NoError(t, err)
	var got []persist.Record
	require.NoError(t, new(recordReader).read(&decoded, body, func(r persist.Record) error {
		r.Effects = append([]byte{}, r.Effects...)
		got = append(got, r)
		return nil
	}))
	require.Equal(t, want, got)
}

func TestRecordsMustEndAtEntrysPosition(t *testing.T) {
	for _, position := range []int64{8, 10} {
		e, body := sample(persist.Record{Position: 8}, persist.Record{Position: 9})
		e.Position = position
		err := new(recordReader).read(&e, body, func(persist.Record) error { return nil })
		require.ErrorIs(t, err, persist.ErrCorrupt)
	}
}

func TestNewerVersionIsNotCorruption(t *testing.T) {
	e, body := sample()
	content := e.encode(body)
	content[len(magic)]++
	binary.LittleEndian.PutUint64(content[8:], xxhash.Sum64(content[:8]))
	_, err := readHeader(bytes.NewReader(content), e.Sequence)
	require.ErrorIs(t, err, persist.ErrVersion)
}

func TestInvalidHeaders(t *testing.T) {
	for name, change := range map[string]func(*Entry){
		"unknown kind":          func(e *Entry) { e.Kind = "other" },
		"claim after itself":    func(e *Entry) { e.Claim = e.Sequence },
		"base in the future":    func(e *Entry) { e.Base.Entry = e.Sequence + 1 },
		"base ahead":            func(e *Entry) { e.Base.Position = e.Position + 1 },
		"base without start":    func(e *Entry) { e.Base.From = 0 },
		"name outside a folder": func(e *Entry) { e.Base.Name = "../secret" },
		"data without object":   func(e *Entry) { e.Base.Name = "" },
		"records without base":  func(e *Entry) { e.Base = Snapshot{} },
		"close that moves":      func(e *Entry) { e.Kind = KindClose },
		"another sequence":      func(e *Entry) { e.Sequence++ },
	} {
		e, body := sample(persist.Record{Position: 8})
		change(&e)
		_, err := readHeader(bytes.NewReader(e.encode(body)), 4)
		require.ErrorIs(t, err, persist.ErrCorrupt, name)
	}
}

func TestFalseLengthsAllocateLittle(t *testing.T) {
	var b batch
	b.reset(0)
	b.write(append(binary.AppendUvarint(nil, 1<<30), 0))
	body := b.finish()
	e, _ := sample(persist.Record{Position: 8})
	e.Size = 1 << 40

	allocated := testenv.Allocated(func() {
		_, err := readBody(bytes.NewReader(body), &e)
		require.ErrorIs(t, err, persist.ErrCorrupt)
		err = new(recordReader).read(&e, body, func(persist.Record) error { return nil })
		require.ErrorIs(t, err, persist.ErrCorrupt)
	})
	require.Less(t, allocated, int64(3*maxBodyBytes))
}

func TestAddingRecordsDoesNotAllocate(t *testing.T) {
	records := slices.Repeat([]persist.Record{{Effects: make([]byte, 100)}}, 1000)
	var b batch
	b.reset(0)
	perBatch := testing.AllocsPerRun(100, func() { b.add(records) })
	require.Less(t, perBatch, float64(len(records))/100)
}

func TestUploadIsHeaderAndBody(t *testing.T) {
	for _, body := range []string{"", "body"} {
		u := &upload{header: []byte("header"), body: []byte(body)}
		require.NoError(t, iotest.TestReader(io.NewSectionReader(u, 0, u.size()), []byte("header"+body)))
	}
}

// FuzzEntry passes its input to the parsers behind the checksums, which random bytes would never get past.
func FuzzEntry(f *testing.F) {
	e, body := sample(persist.Record{Position: 8, Clock: 5, Effects: []byte("effects")})
	content := e.encode(body)
	f.Add(content[prefixSize+4:len(content)-8], []byte("\x07\x0aeffects"))
	f.Add(content, body)

	f.Fuzz(func(t *testing.T, header, records []byte) {
		_, _ = readHeader(bytes.NewReader(header), 4)
		e, err := parseHeader(header, 4)
		if err != nil {
			require.ErrorIs(t, err, persist.ErrCorrupt)
			return
		}

		var b batch
		b.reset(0)
		b.write(records)
		for _, body := range [][]byte{records, b.finish()} {
			position := e.After
			err := new(recordReader).read(&e, body, func(r persist.Record) error {
				position++
				require.Equal(t, position, r.Position)
				return nil
			})
			if err == nil {
				require.Equal(t, max(e.Position, e.After), position)
			}
		}
	})
}
