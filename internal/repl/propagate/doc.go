// Package propagate says the effects of a transaction as commands of Redis, for replicas that
// are real Redis servers.
//
// A record becomes commands in RESP2, as a primary sends them: SELECT where the database
// changes, and MULTI and EXEC around more than one command. They lead to the same content on
// any replica, whatever its clock says. No command is a script, because a replica may have EVAL
// disabled. Where the change alone does not determine a command, the effect carries a hint.
//
// Commands are those of Redis 6.0.6, and newer ones where the replica is known to have them. The counters that
// streams have since 7.0 are wrapped in a PING for an older version: see [Unwrap]. Data that a version
// cannot store is an error: TTLs of hash fields before 7.4, libraries of functions before 7.0.
//
// A replica needs as many databases as the store uses.
//
// Of a stream's consumers no command says when they were seen, so a replica has times of its
// own, as it has below a primary that is Redis.
package propagate
