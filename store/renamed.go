package store

import "context"

// This file holds former names. Each is identical to its replacement.

// Former names of errors.
//
// Deprecated: Use the replacement that the comment of each variable names.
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
)

// KeptStatus is the former name of [PersistenceStatus].
//
// Deprecated: Use [PersistenceStatus].
type KeptStatus = PersistenceStatus

// KeptStatus is the former name of [Store.PersistenceStatus].
//
// Deprecated: Use [Store.PersistenceStatus].
func (s *Store) KeptStatus() PersistenceStatus { return s.PersistenceStatus() }

// OpenPlaces is the former name of [OpenBackend].
//
// Deprecated: Use [OpenBackend].
func OpenPlaces(ctx context.Context, o Options) (*Store, error) { return OpenBackend(ctx, o) }
