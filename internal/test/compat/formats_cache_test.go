package compat

import (
	"bytes"
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/types"
)

// A mailbox is a key of the saved cache. The file describes this type and mail, including their names and package, so
// neither may change.
type mailbox struct {
	User   string
	Folder int
}

var (
	inbox   = mailbox{"ada", 1}
	archive = mailbox{"grüße", -70000}
)

// TestSavedCaches restores the file that each released version's Cache.Save wrote.
func TestSavedCaches(t *testing.T) {
	for _, sample := range samples(t, "cache.bin", cacheSample) {
		t.Run(releaseOf(sample), func(t *testing.T) {
			f := newFormats(t)
			f.clock.Advance(20 * time.Minute)
			cache := f.newCache(t)
			_, err := cache.Restore(t.Context(), open(t, sample), 0)
			require.NoError(t, err)
			require.Equal(t, map[mailbox]mail{inbox: {"new"}, archive: {"old"}}, maps.Collect(cache.All()))

			ttl, _, err := cache.TTL(t.Context(), inbox)
			require.NoError(t, err)
			require.Equal(t, 40*time.Minute, ttl)
		})
	}
}

// cacheSample returns a saved cache that has one entry with a TTL and one without.
func cacheSample(t *testing.T) []byte {
	cache := newFormats(t).newCache(t)
	require.NoError(t, cache.Set(t.Context(), inbox, mail{"new"}, time.Hour))
	require.NoError(t, cache.Set(t.Context(), archive, mail{"old"}, 0))
	var file bytes.Buffer
	_, err := cache.Save(t.Context(), &file)
	require.NoError(t, err)
	return file.Bytes()
}

func (f formats) newCache(t *testing.T) *types.Cache[mailbox, mail] {
	cache, err := types.NewCache(f.store, types.CacheOptions[mailbox, mail]{MaxEntries: 100})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, cache.Close()) })
	return cache
}
