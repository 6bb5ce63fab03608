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

	At       = targetOf
	Engine   = engineOf
	Expire   = expireHashed
	ExpireAt = expireHashedAt
	Far      = newRemote
	Fork     = fork
	HashOf   = engine.HashString
	InMemory = withMemoryBackends
	Keeper   = managerOf
	KeyOf    = engine.StringKey
	Name     = bytesAndHash
	Relay    = replicationOf
	Small    = fakeOptions
	Target   = targetAndDB
)

// KeptStatus is the former name of [PersistenceStatus].
//
// Deprecated: Use [PersistenceStatus].
type KeptStatus = PersistenceStatus

// KeptStatus is the former name of [Store.PersistenceStatus].
//
// Deprecated: Use [Store.PersistenceStatus].
func (s *Store) KeptStatus() PersistenceStatus { return s.PersistenceStatus() }
