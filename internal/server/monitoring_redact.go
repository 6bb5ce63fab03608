package server

import (
	"bytes"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
)

// redacted replaces a secret in the slow log and in the output of MONITOR.
const redacted = "(redacted)"

// secretParams lists the configuration parameters whose values are secret.
var secretParams = []string{"requirepass", "masterauth", "masteruser", "tls-key-file-pass", "tls-client-key-file-pass"}

// redact returns argv, a call of cmd, with its user names, passwords and ACL rules replaced. In a malformed call it
// replaces every argument that might have been meant as a password. It does not modify argv.
func redact(cmd *command.Named, argv [][]byte) [][]byte {
	hidden := argv
	hide := func(from, n int) {
		if &hidden[0] == &argv[0] {
			hidden = slices.Clone(argv)
		}
		for i := from; i < min(from+n, len(argv)); i++ {
			hidden[i] = []byte(redacted)
		}
	}
	hideOption := func(from int, token string, n int) {
		for i := from; i < len(argv); i++ {
			if bytes.EqualFold(argv[i], []byte(token)) {
				hide(i+1, n)
			}
		}
	}
	name := cmd.Meta().Name
	if (name == "hello" || name == "migrate" || name == "config|set") && !wellFormed(cmd, argv) {
		hide(2, len(argv))
	}
	switch name {
	case "auth":
		hide(1, len(argv))
	case "acl|setuser", "acl|getuser", "acl|deluser":
		hide(2, len(argv))
	case "acl|dryrun":
		hide(4, len(argv))
	case "hello":
		hideOption(1, "auth", 2)
	case "migrate":
		hideOption(6, "auth", 1)
		hideOption(6, "auth2", 2)
	case "config|set":
		for i := 2; i < len(argv); i += 2 {
			if name := lower(argv[i]); slices.Contains(secretParams, name) || findParam(name) == nil {
				hide(i+1, 1)
			}
		}
	}
	return hidden
}

// wellFormed reports whether the arguments in argv can be decoded.
func wellFormed(cmd *command.Named, argv [][]byte) bool {
	return cmd.NewCall().Decode(new(arg.Walker), argv[cmd.Meta().NameLen():], 0) == nil
}
