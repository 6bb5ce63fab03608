package acl

import (
	"errors"
	"fmt"
	"strings"

	"github.com/residedb/reside/internal/base/redisconf"
)

// This file reads and writes the two formats in which Redis stores users. In redis.conf, the words of a user
// directive may be quoted. An ACL file has no quoting: its words are separated by spaces.

// Directives returns the lines of redis.conf that recreate the users, without line endings. It omits the default
// user if the given password is all that distinguishes it from the initial one.
func (g *Registry) Directives(password string) (lines []string) {
	implied := newUser(DefaultName, defaultRules.withPassword(password)).String()
	for _, u := range g.All() {
		if u.String() == implied {
			continue
		}
		words := append([]string{"user", u.name}, u.Rules().words(quote)...)
		for i, w := range words {
			if !strings.HasPrefix(w, "(") || i < 2 || strings.Contains(w, `"`) {
				words[i] = quote(w)
			}
		}
		lines = append(lines, strings.Join(words, " "))
	}
	return lines
}

// quote quotes a word if the parser of redis.conf and of selectors would otherwise misread it.
func quote(word string) string {
	if word == "" || strings.ContainsAny(word, `"')`) {
		return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(word) + `"`
	}
	return word
}

// File returns the contents of an ACL file that holds the users.
func (g *Registry) File() (string, error) {
	var b strings.Builder
	for _, u := range g.All() {
		if u.name == "" {
			return "", errors.New("an ACL file cannot hold a user whose name is empty")
		}
		fmt.Fprintf(&b, "user %s %s\n", u.name, strings.Join(u.Rules().words(quote), " "))
	}
	return b.String(), nil
}

// Load replaces all users with those in text, the contents of the ACL file at path. Users that remain keep their
// identity. If the file does not define the default user, that user may do anything with the given password.
//
// If the file has invalid lines, Load changes nothing and returns an error that names all of them.
func (g *Registry) Load(path, text, password string) error {
	users := map[string]*Rules{}
	var errs []error
	for i, line := range redisconf.SplitLines(text) {
		if err := g.parseLine(users, line); err != nil {
			errs = append(errs, fmt.Errorf("%s:%d: %w", path, i+1, err))
		}
	}
	if errs != nil {
		return errors.Join(errs...)
	}
	if users[DefaultName] == nil {
		users[DefaultName] = defaultRules.withPassword(password)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for name := range g.users {
		if users[name] == nil {
			g.delete(name)
		}
	}
	for name, rules := range users {
		g.put(name, rules)
	}
	return nil
}

// parseLine adds the user that a line of an ACL file defines to users. It ignores blank lines and comments.
func (g *Registry) parseLine(users map[string]*Rules, line string) (err error) {
	words := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(" \t\r\n", r) })
	switch {
	case len(words) == 0 || strings.HasPrefix(words[0], "#"):
		return nil
	case words[0] != "user" || len(words) < 2:
		return errors.New("should start with user keyword followed by the username")
	case hasSpace(words[1]):
		return ErrName
	case users[words[1]] != nil:
		return fmt.Errorf("Duplicate user %q found", words[1])
	}
	allChannels := g.allChannels.Load()
	users[words[1]], err = newRules(allChannels).with(g.table, words[2:], allChannels)
	return err
}
