package serve

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"github.com/residedb/reside/internal/server"
)

// planAccess checks the users as a whole, and reads the ACL file.
func (p *Plan) planAccess() (err error) {
	a := p.Resp.ACL
	if isDefaultUser(strings.Fields("default "+a.Users["default"]), p.Resp.Password) {
		delete(a.Users, "default")
	}
	if a.File != "" && len(a.Users) > 0 {
		return p.last["aclfile"].Invalid("cannot be combined with user directives: move these users to the ACL file")
	}
	if p.requiresAuth, err = server.RequiresAuth(*a, p.Resp.Password); err != nil {
		return p.last["aclfile"].Invalid(err)
	}
	return nil
}

// isDefaultUser reports whether the arguments of a user directive only repeat requirepass with password. Redis's
// CONFIG REWRITE adds such a line. That of Redis 6.0 does not mention channels, but allows all of them.
func isDefaultUser(words []string, password string) bool {
	secret := "nopass"
	if password != "" {
		secret = fmt.Sprintf("#%x", sha256.Sum256([]byte(password)))
	}
	line := strings.NewReplacer(" sanitize-payload", "", " &*", "").Replace(strings.Join(words, " "))
	return line == "default on "+secret+" ~* +@all"
}

// inheritedUsers returns the users that included files and the command line define.
func (p *Plan) inheritedUsers() map[string]string {
	var a server.ACL
	for _, l := range p.users {
		if !p.config.InMainFile(l) {
			_ = server.AddUser(&a, l.Args) // UserLines.Add has validated it
		}
	}
	return a.Users
}

// warnOfAccess prints a warning if the configuration may not admit the clients that its author expects.
func (p *Plan) warnOfAccess() {
	if server.OverridesPassword(*p.Resp.ACL, p.Resp.Password) {
		p.console.Notef("warning: requirepass has no effect, because the user default is defined with nopass, " +
			"as disabled, or with other passwords")
	}
	if !p.Resp.Unprotected && !p.requiresAuth && p.network.exposed() {
		p.console.Notef("warning: protected mode rejects clients on other machines, because there is no password; " +
			`set requirepass, or "protected-mode no" if the network is trusted`)
	}
	if _, isSet := p.last["bind"]; !isSet && len(p.network.endpoints()) > 0 {
		p.console.Notef(`warning: bind is not set, so clients on other machines or outside this container cannot ` +
			`connect; to accept them, set "bind * -::*" and a password`)
	}
}

// checkDebug returns an error if listening as n says would let other machines run DEBUG against the configuration.
func (p *Plan) checkDebug(n *network) error {
	if n.exposed() && strings.EqualFold(p.last["enable-debug-command"].Value(), "local") {
		return errors.New(`"local" requires binding only to loopback addresses, or other machines could run DEBUG`)
	}
	return nil
}
