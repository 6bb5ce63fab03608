// Package acl implements the users and permissions of Redis's access control lists.
//
// A [Registry] holds the users of a server. A [User] is an identity that connections refer to. Its [Rules] are
// immutable and are replaced as a whole, so a command is checked without a lock.
//
// Rules hold a user's passwords and one or more selectors. A selector is a set of commands, key patterns and channel
// patterns. A call is allowed if a single selector allows its command and all of its keys and channels.
//
// The syntax of rules, their descriptions and the texts of errors are those of Redis 7.2.
package acl
