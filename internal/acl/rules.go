package acl

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/base/splitargs"
	"github.com/residedb/reside/internal/command"
)

// Errors in password rules, with Redis's texts.
var (
	errNoSuchPassword = errors.New("The password you are trying to remove from the user does not exist")
	errBadHash        = errors.New("The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters")
)

// Rules holds the passwords and permissions of a user. It is immutable.
type Rules struct {
	enabled      bool
	noPassword   bool     // any password is accepted
	skipSanitize bool     // only reported, because RESTORE always verifies its payload
	hashes       []string // SHA-256 of each password, in hexadecimal
	selectors    []Selector

	unrestricted bool // the first selector allows everything
}

// newRules returns the rules of a new user, which is disabled and may use no commands and no keys.
func newRules(allChannels bool) *Rules {
	return &Rules{selectors: []Selector{{allChannels: allChannels}}}
}

// defaultRules holds the initial rules of the default user, which may do anything without a password.
var defaultRules = &Rules{
	enabled: true, noPassword: true, unrestricted: true,
	selectors: []Selector{{allKeys: true, allChannels: true, allCommands: true}},
}

// A RuleError reports an invalid rule.
type RuleError struct {
	Rule  string // may contain a password
	Index int    // position of the rule, where a selector counts as one rule
	Err   error

	afterPassword bool // Rule may be the rest of a password that contains a space
}

// Error names the rule by its position, unless it cannot contain a password.
func (e *RuleError) Error() string {
	switch {
	case e.Rule == "#":
		return fmt.Sprintf("rule %d: put comments on their own line", e.Index+1)
	case e.Err == errSyntax:
		return fmt.Sprintf("rule %d: %v; a password starts with >, a key pattern with ~, and a command with + or -", e.Index+1, e.Err)
	case !e.afterPassword && (e.Err == errUnknown || e.Err == errAllKeys || e.Err == errAllChannels):
		return fmt.Sprintf("rule %q: %v", e.Rule, e.Err)
	}
	return fmt.Sprintf("rule %d: %v", e.Index+1, e.Err)
}

// Unwrap returns e.Err.
func (e *RuleError) Unwrap() error { return e.Err }

// ErrUnmatched is the Err of a RuleError for a selector that has no closing parenthesis.
var ErrUnmatched = errors.New("Unmatched parenthesis in acl selector")

// with returns a copy of r to which words have been applied. allChannels tells whether new selectors start with
// access to all channels. The error is a *RuleError.
func (r *Rules) with(t *command.Table, words []string, allChannels bool) (*Rules, error) {
	rules, err := joinSelectors(words)
	if err != nil {
		return nil, err
	}
	next := *r
	next.hashes = slices.Clone(r.hashes)
	next.selectors = slices.Clone(r.selectors)
	next.selectors[0] = r.selectors[0].clone()
	for i, rule := range rules {
		if err := next.apply(t, rule, allChannels); err != nil {
			return nil, &RuleError{Rule: rule, Index: i, Err: err, afterPassword: i > 0 && strings.HasPrefix(rules[i-1], ">")}
		}
	}
	first := &next.selectors[0]
	next.unrestricted = first.allKeys && first.allChannels && first.allCommands && len(first.rules) == 0
	return &next, nil
}

// joinSelectors joins the words of each selector, such as "(+get" and "~a)", into one rule.
func joinSelectors(words []string) (rules []string, err error) {
	for len(words) > 0 {
		n := 1
		if strings.HasPrefix(words[0], "(") {
			n = 1 + slices.IndexFunc(words, func(w string) bool { return strings.HasSuffix(w, ")") })
			if n == 0 {
				return nil, &RuleError{Rule: words[0], Index: len(rules), Err: ErrUnmatched}
			}
		}
		rules = append(rules, strings.Join(words[:n], " "))
		words = words[n:]
	}
	return rules, nil
}

func (r *Rules) apply(t *command.Table, rule string, allChannels bool) error {
	switch word := lower(rule); word {
	case "":
	case "on", "off":
		r.enabled = word == "on"
	case "nopass", "resetpass":
		r.noPassword = word == "nopass"
		r.hashes = nil
	case "skip-sanitize-payload", "sanitize-payload":
		r.skipSanitize = word == "skip-sanitize-payload"
	case "clearselectors":
		r.selectors = r.selectors[:1]
	case "reset":
		*r = *newRules(allChannels)
	default:
		switch rule[0] {
		case '>', '<', '#', '!':
			return r.changePassword(rule[0], rule[1:])
		case '(':
			return r.addSelector(t, rule[1:len(rule)-1], allChannels)
		}
		return r.selectors[0].apply(t, rule)
	}
	return nil
}

// changePassword adds (> or #) or removes (< or !) a password, which is given in plain text or as its hash.
func (r *Rules) changePassword(prefix byte, hash string) error {
	if prefix == '>' || prefix == '<' {
		hash = hashOf([]byte(hash))
	} else if len(hash) != 2*sha256.Size || strings.Trim(hash, "0123456789abcdef") != "" {
		return errBadHash
	}
	at := slices.Index(r.hashes, hash)
	add := prefix == '>' || prefix == '#'
	switch {
	case add && at < 0:
		r.noPassword = false
		r.hashes = append(r.hashes, hash)
	case !add && at < 0:
		return errNoSuchPassword
	case !add:
		r.hashes = slices.Delete(r.hashes, at, at+1)
	}
	return nil
}

func hashOf(password []byte) string {
	sum := sha256.Sum256(password)
	return hex.EncodeToString(sum[:])
}

func (r *Rules) addSelector(t *command.Table, text string, allChannels bool) error {
	rules, ok := splitargs.Words(text)
	if !ok {
		return errSyntax
	}
	s := Selector{allChannels: allChannels}
	for _, rule := range rules {
		if err := s.apply(t, rule); err != nil {
			return err
		}
	}
	r.selectors = append(r.selectors, s)
	return nil
}

// Unrestricted reports whether the rules allow every call, so that no check is needed.
func (r *Rules) Unrestricted() bool { return r.unrestricted }

// Open reports whether the user is enabled and needs no password.
func (r *Rules) Open() bool { return r.enabled && r.noPassword }

// NoPassword reports whether any password is accepted.
func (r *Rules) NoPassword() bool { return r.noPassword }

// Accepts reports whether the user is enabled and has the given password. It compares passwords in constant time.
func (r *Rules) Accepts(password []byte) bool {
	given := []byte(hashOf(password))
	matches := 0
	for _, hash := range r.hashes {
		matches |= subtle.ConstantTimeCompare(given, []byte(hash))
	}
	return r.enabled && (r.noPassword || matches == 1)
}

// Flags returns the user's flags, as in ACL GETUSER.
func (r *Rules) Flags() []string {
	flags := []string{"off"}
	if r.enabled {
		flags[0] = "on"
	}
	if r.noPassword {
		flags = append(flags, "nopass")
	}
	if r.skipSanitize {
		return append(flags, "skip-sanitize-payload")
	}
	return append(flags, "sanitize-payload")
}

// Hashes returns the SHA-256 hashes of the passwords. The caller must not modify the result.
func (r *Rules) Hashes() []string { return r.hashes }

// Selectors returns the user's own permissions, followed by its additional selectors. The caller must not modify
// the result.
func (r *Rules) Selectors() []Selector { return r.selectors }

// words returns rules that recreate r in a new user. A selector is one element, in which quote has been applied to
// each rule.
func (r *Rules) words(quote func(string) string) []string {
	words := r.Flags()
	for _, hash := range r.hashes {
		words = append(words, "#"+hash)
	}
	words = append(words, r.selectors[0].words()...)
	for _, s := range r.selectors[1:] {
		rules := s.words()
		for i := range rules {
			rules[i] = quote(rules[i])
		}
		words = append(words, "("+strings.Join(rules, " ")+")")
	}
	return words
}
