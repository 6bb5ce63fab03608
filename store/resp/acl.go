package resp

import (
	"fmt"
	"log/slog"

	"github.com/residedb/reside/internal/server"
)

// ACL defines the users of a server and the names of its commands. It is read once, by NewServer; clients change
// users with the ACL command.
//
// Rules have the syntax of ACL SETUSER, and may be quoted as in redis.conf:
//
//	Users: map[string]string{
//		"default": "off",
//		"app":     "on >secret ~app:* &events:* +@all -@dangerous",
//		"reports": "on >secret2 %R~* +@read",
//	}
//
// A client that has not logged in is the user named default. If there are other users, either define that user or set
// Options.Password, with which it may do anything. If you do both, the definition must have that password. Permissions
// apply only to the server's clients, not to handles in the same program.
type ACL struct {
	// Users holds the rules of each user, by name (user). The default is no users other than default.
	Users map[string]string
	// File is the path of an ACL file, for ACL LOAD and ACL SAVE (aclfile). If it is set, Users must be empty. The
	// default is no file.
	File string
	// AllChannels lets new users use all pub/sub channels (acl-pubsub-default allchannels). The default is false.
	AllChannels bool
	// RenamedCommands maps the names of commands to new names (rename-command). An empty name disables a command. The
	// default is no renaming.
	RenamedCommands map[string]string
}

// Format implements fmt.Formatter. It shows the names of users and commands, but no rules or new names.
func (a ACL) Format(f fmt.State, verb rune) { server.ACL(a).Format(f, verb) }

// LogValue implements slog.LogValuer. It omits secrets as Format does.
func (a ACL) LogValue() slog.Value { return server.ACL(a).LogValue() }
