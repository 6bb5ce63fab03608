// Package cache creates one cache.
package cache

import (
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

type User struct{ Name string }

func New(s *store.Store) (*types.Cache[int, User], error) {
	return types.NewCache(s, types.CacheOptions[int, User]{MaxEntries: 100})
}
