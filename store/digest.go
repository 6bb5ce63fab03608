package store

import (
	"context"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// Digest returns a hexadecimal hash of the keys, values and expiration times of all databases. Stores with equal
// contents have equal digests, regardless of the operations that produced them. Keys and fields that have expired by
// the store's clock do not count. The digest differs from Redis's DEBUG DIGEST. It includes the activity times of
// stream consumers, which Redis's replication protocol does not carry. Writes continue meanwhile. O(size of the data).
func (s *Store) Digest(ctx context.Context) (string, error) {
	if err := runner.CheckRead(ctx, s.eng); err != nil {
		return "", err
	}
	d, err := engine.LiveDigest(ctx, s.eng)
	return d.String(), err
}
