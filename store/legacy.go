package store

import "github.com/residedb/reside/internal/engine"

// This file holds the deprecated names of released versions. The functions among them are variables of one
// declaration, because go doc lists every function, deprecated or not, but only the first line of a declaration.

// Former names, and functions for Reside's own packages. Programs must not assign to these variables.
//
// Deprecated: Use the replacement that a variable's comment names. The other variables are not meant for programs.
var (
	// Deprecated: Use [ErrKeyExists].
	ErrKeyTaken = ErrKeyExists
	// Deprecated: Use [ErrNoBackend].
	ErrNoPlace = ErrNoBackend
	// Deprecated: Use [ErrKeyNotReplicated].
	ErrOutside = ErrKeyNotReplicated
	// Deprecated: Use [ErrPartialReplica].
	ErrPart = ErrPartialReplica
	// Deprecated: Use [ErrInvalidLocation].
	ErrPlace = ErrInvalidLocation
	// Deprecated: Use [ErrBackupTooNew].
	ErrTooLate = ErrBackupTooNew
	// Deprecated: Use [OpenBackend].
	OpenPlaces = OpenBackend

	At       = targetOf           // returns the command target of a DB
	Engine   = engineOf           // returns a store's engine
	Expire   = expireHashed       // sets the TTL of a hashed key
	ExpireAt = expireHashedAt     // sets the expiration time of a hashed key
	Far      = newRemote          // returns a remote store
	Fork     = fork               // copies a store
	HashOf   = engine.HashString  // returns a key's hash
	InMemory = withMemoryBackends // adds in-memory backends
	Keeper   = managerOf          // returns a store's persistence manager
	KeyOf    = engine.StringKey   // returns a hashed key
	Name     = bytesAndHash       // returns a key's bytes and hash
	Relay    = replicationOf      // returns a store's replication state
	Small    = fakeOptions        // adapts options to a test fake
	Target   = targetAndDB        // is like At, and also returns the database
)

// KeptStatus is the former name of [PersistenceStatus].
//
// Deprecated: Use [PersistenceStatus].
type KeptStatus = PersistenceStatus

// KeptStatus is the former name of [Store.PersistenceStatus].
//
// Deprecated: Use [Store.PersistenceStatus].
func (s *Store) KeptStatus() PersistenceStatus { return s.PersistenceStatus() }
