package types_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func saveCache[K comparable, V any](t *testing.T, c *types.Cache[K, V]) []byte {
	var file bytes.Buffer
	_, err := c.Save(t.Context(), &file)
	require.NoError(t, err)
	return file.Bytes()
}

// savedInts returns a saved cache that maps the keys 0 to n-1 to themselves.
func savedInts(t *testing.T, o intOptions, n int) []byte {
	c := cacheOn(t, newStore(t), o)
	for i := range n {
		require.NoError(t, c.Set(t.Context(), i, i, 0))
	}
	return saveCache(t, c)
}

func restoreInto[K comparable, V any](t *testing.T, c *types.Cache[K, V], file []byte, maxStale time.Duration) int {
	n, err := c.Restore(t.Context(), bytes.NewReader(file), maxStale)
	require.NoError(t, err)
	return n
}

func cachedKeys(c *intCache) int { return len(maps.Collect(c.All())) }

func TestCacheRestoresValues(t *testing.T) {
	testenv.Sequential(t)
	s, o := newStore(t), compositeOptions{}
	old, c := cacheOn(t, s, o), cacheOn(t, s, o)
	for i := range 3000 { // several blocks
		require.NoError(t, old.Set(t.Context(), compositeKey{tenant: "a", weight: float32(i)}, &employee{"Ada", time.Unix(int64(i), 0).UTC(), &employee{}}, 0))
	}
	require.NoError(t, old.Set(t.Context(), compositeKey{}, nil, 0))
	r := bytes.NewReader(append(saveCache(t, old), "next"...))
	n, err := c.Restore(t.Context(), r, 0)
	require.NoError(t, err)
	require.Equal(t, 3001, n)
	require.Equal(t, maps.Collect(old.All()), maps.Collect(c.All()))
	require.Equal(t, len("next"), r.Len())
}

// TestCacheRestoresVersion1 reads a file that was saved on January 1, 2000, with a TTL of an hour.
func TestCacheRestoresVersion1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const saved = "524553494445434143484501330000004867041480d8bed6c61b2c43616368655b696e742c20696e745d207769" +
			"7468206c61796f7574206434353633643430623664373239333909d6d2db1a000000c6b87e780180b59ad8c61b" +
			"80b59ad8c61bffffffffffffffff7f010001306509531e000000000fd080470fd08047"
		file, err := hex.DecodeString(saved)
		require.NoError(t, err)
		require.Equal(t, 1, restoreInto(t, cacheOn(t, newStore(t), intOptions{}), file, 0))
	})
}

func TestCacheCountsDowntime(t *testing.T) {
	for name, tc := range map[string]struct {
		o               intOptions
		maxStale        time.Duration
		fresh, lifetime time.Duration // since Save
	}{
		"TTL":               {intOptions{TTL: time.Hour}, 0, time.Hour, time.Hour},
		"idle":              {intOptions{IdleTTL: time.Hour}, 0, time.Hour, time.Hour},
		"stale":             {intOptions{TTL: time.Second, Stale: time.Hour}, 0, time.Minute, time.Hour + time.Second},
		"limit without TTL": {intOptions{Stale: time.Hour}, time.Hour, time.Hour, time.Hour},
		"limit before TTL":  {intOptions{TTL: 2 * time.Hour, Stale: time.Hour}, time.Hour, time.Hour, time.Hour},
		"limit after TTL":   {intOptions{TTL: time.Hour, Stale: 5 * time.Hour}, 2 * time.Hour, time.Hour, 2 * time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			file := savedInts(t, tc.o, 1)
			time.Sleep(time.Minute)
			first, second := cacheOn(t, newStore(t), tc.o), cacheOn(t, newStore(t), tc.o)
			require.Equal(t, 1, restoreInto(t, first, file, tc.maxStale), name)
			require.Equal(t, 1, restoreInto(t, second, saveCache(t, first), 0), name)
			ttl, _, _ := second.TTL(t.Context(), 0)
			require.Equal(t, tc.fresh-time.Minute, max(ttl, 0), name)
			time.Sleep(tc.lifetime - time.Minute - time.Millisecond)
			require.Equal(t, 2, cachedKeys(first)+cachedKeys(second), name)
			time.Sleep(time.Millisecond)
			require.Zero(t, cachedKeys(first)+cachedKeys(second), name)
			require.Zero(t, restoreInto(t, cacheOn(t, newStore(t), tc.o), file, tc.maxStale), name)
		})
	}
}

func TestCacheRestoreWithEarlierClock(t *testing.T) {
	var file []byte
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(24 * time.Hour)
		file = savedInts(t, intOptions{TTL: time.Hour}, 1)
	})
	withCache(t, intOptions{}, func(t *testing.T, c *intCache) {
		restoreInto(t, c, file, 0)
		ttl, _, _ := c.TTL(t.Context(), 0)
		require.Equal(t, time.Hour, ttl)
	})
}

func TestCacheRestoreWithTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, o := newStore(t), intOptions{InvalidationTopic: "users", Stale: time.Hour}
		peer, c, file := cacheOn(t, s, o), cacheOn(t, s, o), savedInts(t, intOptions{}, 3)
		require.NoError(t, peer.Set(t.Context(), 0, 7, 0))
		_, _, _ = peer.SetIfAbsent(t.Context(), 1, 7, 0)
		synctest.Wait()
		for _, maxStale := range []time.Duration{0, -1} {
			_, err := c.Restore(t.Context(), bytes.NewReader(file), maxStale)
			require.ErrorIs(t, err, store.ErrOptions)
		}
		require.Equal(t, 2, restoreInto(t, c, file, time.Minute))
		synctest.Wait()
		require.Equal(t, map[int]int{1: 1, 2: 2}, maps.Collect(c.All()))
		require.Equal(t, map[int]int{0: 7, 1: 7}, maps.Collect(peer.All()))
		_, _, _ = c.Compute(t.Context(), 1, 0, increment)
		time.Sleep(time.Minute)
		require.Zero(t, cachedKeys(c))
	})
}

// A hookReader is an empty reader that calls itself.
type hookReader func()

func (r hookReader) Read([]byte) (int, error) {
	r()
	return 0, io.EOF
}

func TestCacheRestoreKeepsNewerState(t *testing.T) {
	ctx := context.Background()
	for name, tc := range map[string]struct {
		change func(*intCache)
		want   map[int]int
	}{
		"set":        {func(c *intCache) { _ = c.Set(ctx, 0, 7, 0) }, map[int]int{0: 7, 1: 1}},
		"deleted":    {func(c *intCache) { _, _ = c.Delete(ctx, 0) }, map[int]int{1: 1}},
		"cleared":    {func(c *intCache) { _ = c.Clear(ctx) }, map[int]int{}},
		"DeleteFunc": {func(c *intCache) { _, _ = c.DeleteFunc(ctx, matchAll) }, map[int]int{}},
		"expired":    {func(c *intCache) { _ = c.Set(ctx, 0, 7, 1); time.Sleep(time.Minute) }, map[int]int{1: 1}},
		"many deleted": {func(c *intCache) {
			for i := range 20_000 {
				_, _ = c.Delete(ctx, -i)
			}
		}, map[int]int{}},
	} {
		withCache(t, intOptions{MaxEntries: 10}, func(t *testing.T, c *intCache) {
			file := savedInts(t, intOptions{}, 2)
			last := len(file) - 1
			r := io.MultiReader(bytes.NewReader(file[:last]), hookReader(func() { tc.change(c) }), bytes.NewReader(file[last:]))
			_, err := c.Restore(ctx, r, 0)
			require.NoError(t, err)
			require.Equal(t, tc.want, maps.Collect(c.All()), name)
		})
	}
}

func TestCacheRestorePrefersHotEntries(t *testing.T) {
	old := cacheOn(t, newStore(t), intOptions{})
	for i := range 1000 {
		require.NoError(t, old.Set(t.Context(), i, 2, 0))
		for range max(3-i%100*3, 0) {
			_, _, _ = old.Get(t.Context(), i)
		}
	}
	for _, o := range []intOptions{{MaxEntries: 11}, {MaxWeight: 23, Weigh: weighValue}} {
		c := cacheOn(t, newStore(t), o)
		require.NoError(t, c.Set(t.Context(), -1, 2, 0))
		require.Equal(t, 10, restoreInto(t, c, saveCache(t, old), 0))
		require.Zero(t, c.Stats().Evictions)
		for key := range c.All() {
			require.True(t, key == -1 || key%100 == 0, "cold key %d was restored", key)
		}
	}
}

func TestCacheRestoreRejectsBadInput(t *testing.T) {
	file, c := savedInts(t, intOptions{}, 5), cacheOn(t, newStore(t), intOptions{MaxEntries: 2})
	for i := range file {
		_, err := c.Restore(t.Context(), bytes.NewReader(file[:i]), 0)
		require.ErrorIs(t, err, types.ErrDecode)
		require.EqualError(t, err, `reside: cannot restore cache "Cache[int, int]": the input is truncated`)
		changed := bytes.Clone(file)
		changed[i] ^= 0x40
		_, err = c.Restore(t.Context(), bytes.NewReader(changed), 0)
		require.ErrorIs(t, err, types.ErrDecode)
		require.Regexp(t, "not a saved cache|newer format|corrupt", err.Error())
	}
	_, err := c.Restore(t.Context(), iotest.ErrReader(io.ErrClosedPipe), 0)
	require.ErrorIs(t, err, io.ErrClosedPipe)
	_, err = c.Restore(canceledContext(), bytes.NewReader(file), 0)
	require.ErrorIs(t, err, context.Canceled)
	require.Zero(t, c.Stats().Entries)
}

func TestCacheRestoreRejectsChangedType(t *testing.T) {
	file := savedInts(t, intOptions{}, 1)
	_, err := cacheOn(t, newStore(t), types.CacheOptions[int, string]{}).Restore(t.Context(), bytes.NewReader(file), 0)
	require.ErrorIs(t, err, types.ErrDecode)
	require.ErrorContains(t, err, "type has changed")
}

// The file is from release e8c63f24, built with Go 1.26, in which json.RawMessage was not an alias.
func TestCacheRestoresRawJSONOfGo126(t *testing.T) {
	const sample = "52455349444543414348450153000000242c8768cbcfc593af344c43616368655b696e742c20737472756374207b20426f64" +
		"696573205b5d6a736f6e2e5261774d657373616765207d5d2077697468206c61796f75742038363936353738623832376236" +
		"386561ff1ab9242c0000002d5ea7ef01ffffffffffffffff7fffffffffffffffff7fffffffffffffffff7f01010d81a6426f" +
		"6469657391c4027b7d4b5db04000000000cbfe5839cbfe5839"
	file, err := hex.DecodeString(sample)
	require.NoError(t, err)

	type value = struct{ Bodies []json.RawMessage }
	c := cacheOn(t, newStore(t), types.CacheOptions[int, value]{})
	_, err = c.Restore(t.Context(), bytes.NewReader(file), 0)
	require.NoError(t, err)
	got, _, err := c.Get(t.Context(), 1)
	require.NoError(t, err)
	require.Equal(t, value{Bodies: []json.RawMessage{[]byte("{}")}}, got)

	// That program must be able to restore a new file too.
	require.Contains(t, string(saveCache(t, c)), "[]json.RawMessage }] with layout 8696578b827b68ea")
}

type blobCodec struct{}

func (blobCodec) Append(b []byte, v *blob) ([]byte, error) {
	if v.text == "" {
		return b, errors.New("empty")
	}
	return append(b, v.text...), nil
}
func (blobCodec) Decode(b []byte) (*blob, error) { return &blob{text: string(b)}, nil }

func TestCacheSaveNeedsCodecForLossyTypes(t *testing.T) {
	ctx, s := t.Context(), newStore(t)
	_, err := cacheOn(t, s, blobOptions{}).Save(ctx, io.Discard)
	require.ErrorContains(t, err, "the field text would be lost")
	require.ErrorContains(t, err, "the field Extra has the type interface {}, which is an interface")
	require.ErrorIs(t, err, store.ErrOptions)
	_, err = cacheOn(t, s, localOptions{}).Save(ctx, io.Discard)
	require.ErrorIs(t, err, store.ErrOptions)
	require.ErrorContains(t, err, "*int has no encoding")

	o := blobOptions{Codec: blobCodec{}}
	old, c := cacheOn(t, s, o), cacheOn(t, s, o)
	require.NoError(t, old.Set(ctx, 1, &blob{text: strings.Repeat("x", 100_000)}, 0))
	restoreInto(t, c, saveCache(t, old), 0)
	require.Equal(t, maps.Collect(old.All()), maps.Collect(c.All()))
	require.NoError(t, old.Set(ctx, 2, &blob{}, 0))
	_, err = old.Save(ctx, io.Discard)
	require.ErrorIs(t, err, types.ErrEncode)
	require.NoError(t, old.Close())
	_, err = old.Save(ctx, io.Discard)
	require.ErrorIs(t, err, store.ErrClosed)
}

func TestCacheRestoreSpreadsExpirations(t *testing.T) {
	const n = 1000
	for _, o := range []intOptions{{}, {TTL: time.Hour}, {TTL: time.Hour, Stale: time.Hour}} {
		synctest.Test(t, func(t *testing.T) {
			o.Jitter = 0.5
			file := savedInts(t, o, n)
			time.Sleep(4 * time.Minute)
			c := cacheOn(t, newStore(t), o)
			restoreInto(t, c, file, 5*time.Minute)
			time.Sleep(30 * time.Second)
			require.Equal(t, n, cachedKeys(c), "Jitter must shorten only the remaining time")
			for range 30 {
				before := cachedKeys(c)
				time.Sleep(time.Second)
				require.Less(t, before-cachedKeys(c), n/10)
			}
			require.Zero(t, cachedKeys(c), "no entry may outlive maxStale")
		})
	}
}
