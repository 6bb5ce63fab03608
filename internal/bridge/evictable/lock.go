package evictable

import (
	"log/slog"

	"github.com/residedb/reside/internal/command"
)

// WarnOfLocks logs a warning if the server of key, in the remote store of t, can evict a held lock. A lock has a TTL, so
// any policy of Redis can. Only the first call for a store asks, in the background.
func WarnOfLocks(t *command.Target, key string) {
	asked := &t.Handles.EvictionChecks.AskedForLocks
	if asked.Load() || asked.Swap(true) {
		return
	}
	client, _ := t.Client()
	go client.Contained("reading the eviction policy", func() {
		s, err := Ask(client.Context(), t, "EVAL", key)
		if err != nil || s.isReside || s.unlimited || s.policy == "" || s.policy == "noeviction" {
			return
		}
		const message = "lock: the server can evict a held lock when its memory is full"
		client.Log().Emit(message, slog.LevelWarn, message, "remedy", "set maxmemory-policy to noeviction")
	})()
}
