// Package cache provides a concurrent in-process cache of Go values, with size limits, TTLs and read-through loading.
// It needs no store:
//
//	users, err := cache.New(cache.Options[int, *User]{MaxEntries: 100_000, TTL: time.Minute, Load: loadUser})
//	...
//	user, ok, err := users.Get(ctx, 7)
//
// [Options] has all settings, and [Cache] all methods. The file README.md in this directory is the guide, and shows
// how to move from other caches. To attach a cache to a store, for its clock, logger and debug page and for
// invalidation between processes, create it with types.NewCache.
package cache
