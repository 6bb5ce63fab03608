package scripting

import (
	"bytes"
	"crypto/sha1"
	"encoding/hex"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/lua"
)

// MaxEvalScripts is the number of EVAL scripts that a Cache keeps, as in Redis 7.4.
const MaxEvalScripts = 500

// A Cache holds compiled scripts by SHA-1 digest. SCRIPT LOAD pins a script until SCRIPT FLUSH. Scripts cached by EVAL
// are evicted in LRU order. The zero value is an empty cache, and is safe for concurrent use.
type Cache struct {
	mu        sync.RWMutex
	entries   map[string]*cachedScript
	evictable []*cachedScript
	clock     int64 // the number of insertions
	sources   int64 // bytes of all sources
	memory    int64 // estimated bytes of all compiled scripts
	pinned    int64 // the part of memory that cannot be evicted
}

type cachedScript struct {
	*lua.Script
	source int64        // length of the source
	used   atomic.Int64 // the cache's clock at the last use
}

// size estimates the memory that s uses in the script cache, in bytes.
func (s *cachedScript) size() int64 { return 128 + int64(s.Size()) }

// Compile returns the compiled form of source and caches it. limit is the maximum size of the cache in bytes. If
// pin is true, as for SCRIPT LOAD, the script is never evicted.
func (c *Cache) Compile(source []byte, pin bool, limit int64) (*lua.Script, error) {
	sum := sha1.Sum(source)
	var digest [2 * sha1.Size]byte
	hex.Encode(digest[:], sum[:])
	s := c.Lookup(digest[:])
	if s != nil && !pin {
		return s, nil
	}
	if s == nil {
		var err error
		if s, err = lua.Compile(source); err != nil {
			return nil, replyError(err)
		}
	}
	return s, c.add(&cachedScript{Script: s, source: int64(len(source))}, pin, limit)
}

// add inserts script into the cache, evicting other scripts to stay within limit bytes. If pin is true, the script is
// never evicted, even if it was already cached as evictable. If script does not fit, add returns an error if pin is
// true, and otherwise does not cache script.
func (c *Cache) add(script *cachedScript, pin bool, limit int64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.entries[script.SHA]
	size := script.size()
	if old != nil && (!pin || !slices.Contains(c.evictable, old)) {
		return nil
	}
	if c.pinned+size > limit {
		if !pin {
			return nil // EVAL runs the script without caching it
		}
		return arg.Errf("script cache exceeds script-memory-limit (%d bytes): use SCRIPT FLUSH", limit)
	}
	if old != nil {
		c.evict(slices.Index(c.evictable, old))
	}
	for c.memory+size > limit || (!pin && len(c.evictable) >= MaxEvalScripts) {
		c.evict(c.leastRecent())
	}
	if c.entries == nil {
		c.entries = map[string]*cachedScript{}
	}
	c.entries[script.SHA] = script
	c.sources += script.source
	c.memory += size
	script.used.Store(c.clock)
	c.clock++
	if pin {
		c.pinned += size
	} else {
		c.evictable = append(c.evictable, script)
	}
	return nil
}

// leastRecent returns the index of the evictable script that was used least recently.
func (c *Cache) leastRecent() (index int) {
	for i, s := range c.evictable {
		if s.used.Load() < c.evictable[index].used.Load() {
			index = i
		}
	}
	return index
}

func (c *Cache) evict(index int) {
	s := c.evictable[index]
	c.evictable = slices.Delete(c.evictable, index, index+1)
	delete(c.entries, s.SHA)
	c.sources -= s.source
	c.memory -= s.size()
}

// Lookup returns the script with the given hexadecimal digest, ignoring case, or nil.
func (c *Cache) Lookup(digest []byte) *lua.Script {
	c.mu.RLock()
	defer c.mu.RUnlock()
	s := c.entries[string(digest)]
	if s == nil && !bytes.Equal(digest, bytes.ToLower(digest)) {
		s = c.entries[strings.ToLower(string(digest))]
	}
	if s == nil {
		return nil
	}
	if s.used.Load() != c.clock {
		s.used.Store(c.clock)
	}
	return s.Script
}

// Flush removes all scripts.
func (c *Cache) Flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries = nil
	c.evictable = nil
	c.sources = 0
	c.memory = 0
	c.pinned = 0
}

// Size returns the number of scripts and the bytes of their sources.
func (c *Cache) Size() (n int, sources int64) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.entries), c.sources
}
