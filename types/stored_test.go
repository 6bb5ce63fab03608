package types_test

import (
	"fmt"
	"math"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// A storedForm checks the stored encoding of a value, which must not change between versions.
type storedForm struct {
	name  string
	check func(t *testing.T, s *store.Store)
}

// form returns a storedForm that checks that v encodes to b and b decodes to v.
func form[T any](name string, v T, b string) storedForm {
	return storedForm{name, func(t *testing.T, s *store.Store) {
		raw := types.NewString[string](s, name)
		require.NoError(t, putValue(t, s, nil, name, v))
		have, _, err := raw.Get(t.Context())
		require.NoError(t, err)
		require.Equal(t, fmt.Sprintf("%q", b), fmt.Sprintf("%q", have))
		require.NoError(t, raw.Set(t.Context(), b))
		got, ok, err := getValue[T](t, s, nil, name)
		require.NoError(t, err)
		require.True(t, ok)
		require.Equal(t, v, got)
	}}
}

// storedForms returns values of each format. Package marshal has the many forms of MessagePack.
func storedForms() []storedForm {
	at := func(sec, nsec int64) time.Time { return time.Unix(sec, nsec).UTC() }
	return []storedForm{
		form("text", "text", "text"),
		form("no bytes", []byte{}, ""),
		form("int", -5, "-5"),
		form("named", shortID(65535), "65535"),
		form("uint64", uint64(math.MaxUint64), "18446744073709551615"),
		form("float64", 0.1, "0.1"),
		form("float32", float32(0.1), "0.1"),
		form("minus zero", math.Copysign(0, -1), "-0"),
		form("infinite", math.Inf(-1), "-Inf"),
		form("bool", true, "1"),
		form("time", at(1e9, 5), "\x01\x00\x00\x00\x0e\xb3,\xc1\x00\x00\x00\x00\x05\xff\xff"),
		form("address", netip.MustParseAddr("10.0.0.1"), "\x0a\x00\x00\x01"),
		form("struct", job{ID: 7}, "\x81\xa2ID\x07"),
		form("anything", any([]any{"a"}), "\x91\xa1a"),
	}
}

func TestStoredForms(t *testing.T) {
	s := newStore(t)
	for _, f := range storedForms() {
		t.Run(f.name, func(t *testing.T) { f.check(t, s) })
	}
}
