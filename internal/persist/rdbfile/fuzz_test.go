package rdbfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/persist"
)

// payloads holds DUMP payloads without their footer: all types from redis-server 7.0.15, and some encodings of
// older and newer versions.
var payloads = []string{
	"\x00\x05hello", "\x00\xc190", "\x00\xc3\t@d\x01aa\xe0W\x00\x01aa",
	"\x12\x01\x02\x10\x10\x00\x00\x00\x03\x00\x81a\x02\x82bb\x03\x03\x01\xff",
	"\x0b\x0e\x02\x00\x00\x00\x03\x00\x00\x00\x01\x00\x02\x00,\x01", "\x02\x02\x01b\x01a",
	"\x11\x14\x14\x00\x00\x00\x04\x00\x81a\x02\x831.5\x04\x81b\x02\x02\x01\xff",
	"\x10\x12\x12\x00\x00\x00\x04\x00\x81f\x02\x81v\x02\x81g\x02\a\x01\xff",
	"\x01\x02\x01a\x01b", "\x04\x01\x01f\x01v", "\x03\x02\x01a\x031.5\x01b\xfe", "\x05\x01\x01a\x00\x00\x00\x00\x00\x00\xf0?",
	"\x09\x0b\x01\x01f\x02\x00vv\xff\xff\xff\xff\xff", "\x12\x01\x01\x05plain",
	"\x0e\x01\x0f\x0f\x00\x00\x00\x0c\x00\x00\x00\x02\x00\x00\xf2\x02\xf3\xff", "\x0a\x0f\x0f\x00\x00\x00\x0c\x00\x00\x00\x02\x00\x00\xf2\x02\xf3\xff",
	"\x18\x10\x27\x00\x00\x00\x00\x00\x00\x02\x01\x01f\x01v\x00\x01g\x01w",
	"\x19\x10\x27\x00\x00\x00\x00\x00\x00\x12\x12\x00\x00\x00\x03\x00\x81f\x02\x81v\x02\xe4\x10'\x03\xff",
	"\x07\x81\x01\x02\x03\x04\x05\x06\x07\x08\x02\x05\x05\x01a\x04AAAAAAAA\x00",
	array, keyMetaOf("user", true) + "\x00\x01v",
	"\x0f\x01\x10" + entryID + "\x1d" + entryBlock + "\x01\x05\x01\x01\x01g\x05\x01\x01" + entryID + "12345678\x02\x01\x01c12345678\x01" + entryID,
	"\x13\x01\x10" + entryID + "\x1d" + entryBlock + "\x01\x05\x01\x05\x01\x00\x00\x01\x01\x01g\x05\x01\x01\x01" + entryID + "12345678\x02\x01\x01c12345678\x01" + entryID,
	"\x15\x01\x10" + entryID + "\x1d" + entryBlock + "\x01\x05\x01\x05\x01\x00\x00\x01\x01\x01g\x05\x01\x01\x01" + entryID + "12345678\x02\x01\x01c1234567812345678\x01" + entryID,
}

// valkeyPayloads holds Valkey's payloads for a hash with field TTLs and a hash without.
var valkeyPayloads = []string{
	"\x16\x02\x01f\x01v\x10\x27\x00\x00\x00\x00\x00\x00\x01g\xc1\x90\x01\xff\xff\xff\xff\xff\xff\xff\xff",
	"\x10\x12\x12\x00\x00\x00\x04\x00\x81f\x02\x81v\x02\x81g\x02\a\x01\xff",
}

// FuzzPayload decodes arbitrary bytes as a payload and checks that accepted values survive a round trip.
func FuzzPayload(f *testing.F) {
	for _, p := range payloads {
		f.Add([]byte(p), false)
	}
	for _, p := range valkeyPayloads {
		f.Add([]byte(p), true)
	}
	for p := range currentPayloads {
		f.Add([]byte(p), false)
	}
	f.Add([]byte("\x10\x12\x12\x00\x00\x00\x04\x00\x81f\x02\x85v\x02m\x80\x02\x06\x01\xff"), false) // the last element has no length
	f.Fuzz(func(t *testing.T, body []byte, valkey bool) {
		version := uint16(firstVersion)
		if valkey {
			version = valkeyVersion
		}
		p, err := openPayload(appendFoot(slices.Clip(body), 0, version))
		require.NoError(t, err)
		p.in.maxString = testMaxString
		v, err := p.value()
		if errors.Is(err, persist.ErrTooLong) {
			return
		}
		if err != nil {
			require.True(t, errors.Is(err, persist.ErrCorrupt) || errors.Is(err, ErrUnsupported), "%v", err)
			return
		}
		require.LessOrEqual(t, len(bytes.Join(v.Elements, nil)), 100*len(body)+100+int(p.in.expanded))
		b, err := AppendPayload(nil, v)
		require.NoError(t, err)
		again, err := ReadPayload(b)
		require.NoError(t, err)
		require.Equal(t, v.Kind, again.Kind)
		require.Equal(t, len(v.Elements), len(again.Elements))
		for i := range v.Elements {
			require.True(t, bytes.Equal(v.Elements[i], again.Elements[i]))
		}
	})
}

// FuzzReader reads arbitrary bytes, followed by a valid checksum, as a file and checks that accepted files survive
// a round trip.
func FuzzReader(f *testing.F) {
	all := []byte("REDIS0012\xfa\x09redis-ver\x057.4.0\xfe\x00\xfb\x10\x00")
	for i, p := range payloads {
		b := append([]byte{}, "REDIS0012\xfa\x09redis-ver\x057.4.0\xfe\x03\xfc\x00\x00\x00\x00\x00\x01\x00\x00\xf8\x05\xf9\x07"...)
		f.Add(append(append(append(b, p[0], 1, 'k'), p[1:]...), opEOF))
		all = append(append(all, p[0], 1, byte('a'+i)), p[1:]...)
	}
	f.Add(append(all, opEOF))
	f.Add([]byte("REDIS0018" + keyMetaOf("user", false) + "\x00\x01k\x01v\x63\xff"))
	f.Add([]byte("REDIS0003\xfe\x00\xfd\x00\x00\x00\x60\x00\x01k\x01v\xff"))
	f.Add([]byte("REDIS0012\xfe\x00k\x05\x00\x01k\x01v\xff"))
	for _, p := range valkeyPayloads {
		f.Add([]byte("VALKEY080\xf3\x03job\x01\x00\x40\xff\xfe\x00" + p[:1] + "\x01k" + p[1:] + "\xff"))
	}
	for p := range currentPayloads {
		f.Add([]byte("REDIS0017\xf1" + named("k", p) + "\xff"))
	}
	f.Add([]byte("REDIS0017" + template5 + named("a", "\x20\x05\x01v\x01w") +
		named("b", "\x1e"+listpackOf("5", "v", "w")) + named("c", "\x23"+noTime+"\x01\x01\x01a") + "\xff"))
	f.Add([]byte("VALKEY081" + named("k", "\x17\x01\x01p\x01\x01f\x01v") + "\xff"))
	f.Fuzz(func(t *testing.T, b []byte) {
		b = binary.LittleEndian.AppendUint64(slices.Clip(b), crcUpdate(0, b))
		chunks, report, err := readSmall(b, Options{Skip: true, Parts: 4})
		if err != nil {
			require.Empty(t, report.Version)
			return
		}
		about := persist.Snapshot{Keys: report.Keys, Parts: 4, Timed: 1}
		var out bytes.Buffer
		w, err := NewWriter(&out, about, Options{Compress: true})
		require.NoError(t, err)
		for _, c := range chunks {
			c.Part %= 4
			require.NoError(t, w.Write(c))
		}
		require.NoError(t, w.Close())
		again, _, err := readAll(out.Bytes(), Options{Parts: 4})
		require.NoError(t, err)
		require.Equal(t, keysFromChunks(t, chunks), keysFromChunks(t, again))
	})
}

// readAll returns the chunks of the file b. The report is empty on error.
func readAll(b []byte, o Options) (chunks []persist.Chunk, report Report, err error) {
	return readLimited(b, o, effect.MaxLegacyString)
}

// testMaxString is a limit for strings at which tests can afford to expand bitmaps.
const testMaxString = 1 << 20

// readSmall is like readAll with the limit testMaxString.
func readSmall(b []byte, o Options) ([]persist.Chunk, Report, error) {
	return readLimited(b, o, testMaxString)
}

func readLimited(b []byte, o Options, maxString uint64) (chunks []persist.Chunk, report Report, err error) {
	r, err := NewReader(bytes.NewReader(b), o)
	if err != nil {
		return nil, report, err
	}
	r.in.maxString = min(r.in.maxString, maxString)
	for {
		c, err := r.Next()
		switch {
		case err == io.EOF:
			return chunks, r.Report(), nil
		case err != nil:
			return nil, report, err
		}
		chunks = append(chunks, c)
	}
}

// keysFromChunks maps each key in chunks to its concatenated elements. A duplicate key gets the elements of both
// occurrences.
func keysFromChunks(t *testing.T, chunks []persist.Chunk) map[string][]byte {
	keys := map[string][]byte{}
	for _, c := range chunks {
		in := effect.NewReader(c.Effects)
		for ef, ok := in.Next(); ok; ef, ok = in.Next() {
			key := string(ef.Key)
			for i, b := range ef.Blobs {
				if ef.Op != effect.StringPut && (ef.Op != effect.Build || ef.Ints[0] != effect.String) && i > 0 {
					keys[key] = append(keys[key], 0)
				}
				keys[key] = append(keys[key], b...)
			}
		}
		require.NoError(t, in.Err())
	}
	return keys
}
