package remote

import "github.com/residedb/reside/store"

// TreatKeysAsLarge makes the transactions of s download a key only for a call that needs all of it.
func TreatKeysAsLarge(s *store.Store) { serversOf(s).txConfig.Small = -1 }
