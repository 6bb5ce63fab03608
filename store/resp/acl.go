package resp

import "github.com/residedb/reside/internal/server"

// ACL defines the users of a server and the names of its commands. It is read once, by NewServer; clients change
// users with the ACL command. Its fields are:
//
//	Users           map[string]string // the rules of each user, by name (user)
//	File            string            // an ACL file, for ACL LOAD and ACL SAVE; Users must then be empty (aclfile)
//	AllChannels     bool              // new users may use all pub/sub channels (acl-pubsub-default allchannels)
//	RenamedCommands map[string]string // new names of commands; an empty name disables a command (rename-command)
//
// Rules have the syntax of ACL SETUSER, and may be quoted as in redis.conf:
//
//	Users: map[string]string{
//		"default": "off",
//		"app":     "on >secret ~app:* &events:* +@all -@dangerous",
//		"reports": "on >secret2 %R~* +@read",
//	}
//
// Unless Users or File defines the user named default, that user may do anything, and its password is
// Options.Password. Permissions apply only to the server's clients, not to handles in the same program.
//
// Its methods show the names of users and commands, but no rules or new names:
//
//	Format(f fmt.State, verb rune) // implements fmt.Formatter
//	LogValue() slog.Value          // implements slog.LogValuer
type ACL = server.ACL
