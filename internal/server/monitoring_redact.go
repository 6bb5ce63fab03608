package server

import (
	"bytes"
	"slices"
	"strings"
)

// Redacted replaces a secret in the slow log and in the output of MONITOR.
const Redacted = "(redacted)"

// secretParams lists the configuration parameters whose values are secret.
var secretParams = []string{"requirepass", "masterauth", "masteruser", "primaryauth", "primaryuser", "tls-key-file-pass", "tls-client-key-file-pass"}

// redact returns argv, a call of the named command, with its user names, passwords and ACL rules replaced. It does
// not modify argv.
func redact(name string, argv [][]byte) [][]byte {
	hidden := argv
	hide := func(from, n int) {
		if &hidden[0] == &argv[0] {
			hidden = slices.Clone(argv)
		}
		for i := from; i < min(from+n, len(argv)); i++ {
			hidden[i] = []byte(Redacted)
		}
	}
	hideOption := func(from int, token string, n int) {
		for i := from; i < len(argv); i++ {
			if bytes.EqualFold(argv[i], []byte(token)) {
				hide(i+1, n)
			}
		}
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
			if slices.Contains(secretParams, strings.ToLower(string(argv[i]))) {
				hide(i+1, 1)
			}
		}
	}
	return hidden
}
