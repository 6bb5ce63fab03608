package command

import "context"

// An Appender is the [Remote] of a transaction. It can queue writes without watching their keys, so that they do not
// conflict with other clients.
type Appender interface {
	// Append checks the types of a's keys, and queues its commands for the commit. If a.UniqueField exists, Append
	// instead returns the field's value. Later reads in the transaction do not see the writes.
	Append(ctx context.Context, a Appends) (existing []byte, err error)
}

// A FieldGuarder is an [Appender] whose writes can depend on one field of a hash.
type FieldGuarder interface {
	// GuardField returns the value of a hash field, or nil if it does not exist. It sees the HSETs that Append has
	// queued. If another client changes the field before the commit, the transaction has a conflict.
	GuardField(ctx context.Context, db int, key, field string) ([]byte, error)
}

// Appends is a group of writes that succeed whatever their keys contain, provided that the keys have the right
// types. EXEC does not roll back, so the writes must be plain commands, whose permissions the server checks first.
type Appends struct {
	DB    int
	Types map[string]string // the type of each key, as TYPE names it

	// Commands returns the writes, given the server's time in Unix milliseconds.
	Commands func(now int64) [][][]byte

	// UniqueKey and UniqueField are empty, or name a hash field that the writes create with an HSET of its own. If
	// another client creates it first, the transaction has a conflict.
	UniqueKey, UniqueField string

	// Channel receives an empty message after the commit, unless the first command has replied with a number above
	// 1. A failure to publish is ignored.
	Channel string
}
