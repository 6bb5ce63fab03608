package cache

import "slices"

// calls holds the running loads and computations of the keys of one shard. It is guarded by the shard lock.
type calls[K comparable, V any] struct {
	loads     map[K]loadRef[K, V]
	refreshes map[K][]*load[K, V] // the calls of Refresh that nothing has superseded, oldest first
	computes  map[K]*compute
}

func callsFor[K comparable, V any](c *Cache[K, V], hash uint64) *calls[K, V] {
	return &c.calls[c.core.shardIndex(hash)]
}

func (p *calls[K, V]) any() bool { return len(p.loads)|len(p.refreshes)|len(p.computes) != 0 }

// supersede prevents a running load or Compute of key from storing its result, which may be older than the caller's
// write.
func (p *calls[K, V]) supersede(key K) {
	delete(p.loads, key)
	delete(p.refreshes, key)
	if running := p.computes[key]; running != nil {
		running.superseded = true
	}
}

// addLoad makes l the running load of key. force is true for a Refresh.
func (p *calls[K, V]) addLoad(l *load[K, V], key K, force bool) loadRef[K, V] {
	if p.loads == nil {
		p.loads = map[K]loadRef[K, V]{}
	}
	ref := loadRef[K, V]{l, len(l.keys)}
	p.loads[key] = ref
	l.keys = append(l.keys, key)
	if force {
		if p.refreshes == nil {
			p.refreshes = map[K][]*load[K, V]{}
		}
		p.refreshes[key] = append(p.refreshes[key], l)
	}
	return ref
}

// endLoad unregisters a load of key, and reports whether its result applies. If that is a value or the absence of one,
// it supersedes the refreshes that began earlier.
func (p *calls[K, V]) endLoad(ref loadRef[K, V], key K) (applies bool) {
	isLatest := p.loads[key] == ref
	if isLatest {
		delete(p.loads, key)
	}
	if len(p.refreshes) == 0 && len(p.computes) == 0 {
		return isLatest
	}

	succeeded := ref.load.call.err == nil
	running := p.refreshes[key]
	i := slices.Index(running, ref.load)
	if i < 0 {
		applies = isLatest && p.computes[key] == nil
		if applies && succeeded {
			delete(p.refreshes, key)
		}
		return applies
	}

	// The caller of Refresh relies on the old value being gone, so neither a later load nor a Compute holds it back.
	// Both may end without a write.
	first := i
	if succeeded {
		first = 0
		if c := p.computes[key]; c != nil {
			c.outdated = true
		}
	}
	p.refreshes[key] = slices.Delete(running, first, i+1)
	if len(p.refreshes[key]) == 0 {
		delete(p.refreshes, key)
	}
	return true
}
