package types_test

import (
	"context"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// A padded is stored with leading zeros, which a conversion removes. Each conversion calls onConvert.
type padded string

var onConvert = func() {}

func (p padded) MarshalBinary() ([]byte, error) {
	onConvert()
	return []byte(strings.TrimLeft(string(p), "0")), nil
}

func (p *padded) UnmarshalBinary(b []byte) error {
	*p = padded(b)
	return nil
}

// atConversion calls f when a member is converted for the nth time. ConvertMembers converts each once for its check.
func atConversion(t *testing.T, n int, f func()) {
	t.Cleanup(func() { onConvert = func() {} })
	onConvert = func() {
		if n--; n == 0 {
			f()
		}
	}
}

// paddedHash returns the hash "k" with the fields 01 to 0n. The value of each is its number.
func paddedHash(t *testing.T, s *store.Store, n int) types.Hash[string, int] {
	h := types.NewHash[string, int](s, "k")
	for i := 1; i <= n; i++ {
		_, err := h.Set(t.Context(), "0"+strconv.Itoa(i), i)
		require.NoError(t, err)
	}
	return h
}

// countConverted checks that h has each of n fields once, with its number plus offset as the value.
func countConverted(t *testing.T, h types.Hash[string, int], n, offset int) (converted int64) {
	entries, err := h.Entries(t.Context())
	require.NoError(t, err)
	seen := map[string]bool{}
	for _, e := range entries {
		name, isOld := strings.CutPrefix(e.Key, "0")
		require.Equal(t, strconv.Itoa(e.Value-offset), name)
		seen[name] = true
		if !isOld {
			converted++
		}
	}
	require.Len(t, entries, n)
	require.Len(t, seen, n)
	return converted
}

func TestInterruptedConversionReportsItsWork(t *testing.T) {
	testenv.Sequential(t)
	const n = 2000
	for step, isPartial := range map[int]bool{1: false, n: false, n + 600: true, n + 1500: true} {
		s := newStore(t)
		h := paddedHash(t, s, n)
		ctx, cancel := context.WithCancel(t.Context())
		atConversion(t, step, cancel)

		converted, err := types.ConvertMembers[padded](ctx, s, "k")
		require.ErrorIs(t, err, context.Canceled)
		require.Equal(t, countConverted(t, h, n, 0), converted)
		require.Equal(t, isPartial, converted > 0)

		rest, err := types.ConvertMembers[padded](t.Context(), s, "k")
		require.NoError(t, err)
		require.EqualValues(t, n, converted+rest)
		require.EqualValues(t, n, countConverted(t, h, n, 0))
	}
}

func TestConversionKeepsConcurrentWrites(t *testing.T) {
	const n = 2000
	s := newStore(t)
	h := paddedHash(t, s, n)

	// The writes fall between the scan of a batch and its transaction.
	atConversion(t, n+100, func() {
		for i := 1; i <= n; i++ {
			_, err := h.Add(t.Context(), "0"+strconv.Itoa(i), 7)
			require.NoError(t, err)
		}
		_, err := h.Remove(t.Context(), "0"+strconv.Itoa(n))
		require.NoError(t, err)
	})
	converted, err := types.ConvertMembers[padded](t.Context(), s, "k")
	require.NoError(t, err)
	require.EqualValues(t, n-1, converted)
	require.EqualValues(t, n-1, countConverted(t, h, n-1, 7))
}

func TestConversionFindsConflictsBetweenBatches(t *testing.T) {
	const n = 2000
	for _, name := range []string{"7", "007", "1999", "001999"} {
		s := newStore(t)
		h := paddedHash(t, s, n)
		_, err := h.Set(t.Context(), name, -1)
		require.NoError(t, err)
		position := s.Position()

		converted, err := types.ConvertMembers[padded](t.Context(), s, "k")
		require.ErrorContains(t, err, "different score or value")
		require.Zero(t, converted)
		require.Equal(t, position, s.Position())
	}
}

func TestConversionDoesNotOverwriteConcurrentAddition(t *testing.T) {
	s := newStore(t)
	h := paddedHash(t, s, 1)
	atConversion(t, 2, func() {
		_, err := h.Set(t.Context(), "1", 5)
		require.NoError(t, err)
	})
	_, err := types.ConvertMembers[padded](t.Context(), s, "k")
	require.ErrorIs(t, err, types.ErrDecode)
	values, err := h.Values(t.Context())
	require.NoError(t, err)
	require.ElementsMatch(t, []int{1, 5}, values)
}

func TestMergedFieldsKeepTheLongerTTL(t *testing.T) {
	ctx := t.Context()
	s := openStore(t, store.Options{Clock: newClock()})
	h := types.NewHash[string, int](s, "k")
	for name, ttl := range map[string]time.Duration{
		"01": 0, "1": time.Hour, "02": time.Hour, "2": 0, "03": time.Hour, "003": time.Minute, "04": time.Minute, "4": time.Hour,
	} {
		_, err := h.Set(ctx, name, 0)
		require.NoError(t, err)
		if ttl > 0 {
			_, err = h.ExpireFields(ctx, ttl, 0, name)
			require.NoError(t, err)
		}
	}

	converted, err := types.ConvertMembers[padded](ctx, s, "k")
	require.NoError(t, err)
	require.EqualValues(t, 5, converted)
	ttls, err := h.FieldTTLs(ctx, "1", "2", "3", "4")
	require.NoError(t, err)
	require.Equal(t, []types.Maybe[time.Duration]{{}, {}, {V: time.Hour, OK: true}, {V: time.Hour, OK: true}}, ttls)
}

func TestConversionBatchesAreBoundedInBytes(t *testing.T) {
	testenv.Sequential(t)
	s := newStore(t)
	for i := range 20 {
		_, err := types.NewHash[string, []byte](s, "k").Set(t.Context(), "0"+strconv.Itoa(i+1), make([]byte, 1<<20))
		require.NoError(t, err)
	}
	position := s.Position()
	_, err := types.ConvertMembers[padded](t.Context(), s, "k")
	require.NoError(t, err)
	require.EqualValues(t, 20, s.Position()-position, "expected one transaction for each field")
}

func TestConversionHoldsLittleMemory(t *testing.T) {
	testenv.Sequential(t)
	const n = 50_000
	live := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for _, step := range []int{n, 2 * n} {
		s := newStore(t)
		paddedHash(t, s, n)
		before := live()
		var during int64
		atConversion(t, step, func() { during = live() })
		_, err := types.ConvertMembers[padded](t.Context(), s, "k")
		require.NoError(t, err)
		require.NotZero(t, during)
		require.Less(t, during-before, int64(40*n))
	}
}
