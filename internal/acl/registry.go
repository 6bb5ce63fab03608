package acl

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/command"
)

// DefaultName is the name of the user that new connections have.
const DefaultName = "default"

// A User is a named set of rules. It is safe for concurrent use.
type User struct {
	name  string
	rules atomic.Pointer[Rules]
}

func newUser(name string, r *Rules) *User {
	u := &User{name: name}
	u.rules.Store(r)
	return u
}

// Root is a user that may do anything and belongs to no registry. It is for clients inside the process.
var Root = newUser(DefaultName, defaultRules)

// deleted holds the rules of every deleted user. They allow nothing.
var deleted = newRules(false)

// Name returns the user's name.
func (u *User) Name() string { return u.name }

// Rules returns the user's current rules.
func (u *User) Rules() *Rules { return u.rules.Load() }

// Deleted reports whether the user has been removed from its registry.
func (u *User) Deleted() bool { return u.Rules() == deleted }

// String returns the user's line in ACL LIST.
func (u *User) String() string {
	return "user " + u.name + " " + strings.Join(u.Rules().words(func(s string) string { return s }), " ")
}

// A Registry holds the users of a server. It always has the default user. It is safe for concurrent use.
type Registry struct {
	table       *command.Table
	defaultUser User
	allChannels atomic.Bool

	mu    sync.Mutex
	users map[string]*User // all but the default user
}

// NewRegistry returns a registry whose rules refer to the commands in t. Its default user may do anything without a
// password.
func NewRegistry(t *command.Table) *Registry {
	g := new(Registry)
	g.Init(t)
	return g
}

// Init initializes a zero Registry as NewRegistry does.
func (g *Registry) Init(t *command.Table) {
	g.table = t
	g.defaultUser.name = DefaultName
	g.defaultUser.rules.Store(defaultRules)
}

// SetAllChannels sets whether new users and selectors start with access to all channels (acl-pubsub-default).
func (g *Registry) SetAllChannels(on bool) { g.allChannels.Store(on) }

// Default returns the default user.
func (g *Registry) Default() *User { return &g.defaultUser }

// Lookup returns the named user, or nil.
func (g *Registry) Lookup(name string) *User {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.lookup(name)
}

func (g *Registry) lookup(name string) *User {
	if name == DefaultName {
		return &g.defaultUser
	}
	return g.users[name]
}

// All returns the users, sorted by name.
func (g *Registry) All() []*User {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := slices.AppendSeq([]*User{&g.defaultUser}, maps.Values(g.users))
	slices.SortFunc(all, func(a, b *User) int { return strings.Compare(a.name, b.name) })
	return all
}

// ErrName is the error for an invalid user name. It has Redis's text.
var ErrName = errors.New("Usernames can't contain spaces or null characters")

// Set applies rules to the named user, which it creates if necessary. If it returns ErrName or a *RuleError, nothing
// has changed.
func (g *Registry) Set(name string, rules ...string) error { return g.set(name, rules, false) }

// Define is like Set, but discards the rules that the user had.
func (g *Registry) Define(name string, rules ...string) error { return g.set(name, rules, true) }

// CheckName returns ErrName if a user cannot have the given name.
func CheckName(name string) error {
	if hasSpace(name) {
		return ErrName
	}
	return nil
}

func (g *Registry) set(name string, rules []string, reset bool) error {
	if err := CheckName(name); err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	old := newRules(g.allChannels.Load())
	if u := g.lookup(name); u != nil && !reset {
		old = u.Rules()
	}
	next, err := old.with(g.table, rules, g.allChannels.Load())
	if err == nil {
		g.put(name, next)
	}
	return err
}

// put stores the rules of the named user. g.mu must be held.
func (g *Registry) put(name string, r *Rules) {
	if u := g.lookup(name); u != nil {
		u.rules.Store(r)
		return
	}
	if g.users == nil {
		g.users = map[string]*User{}
	}
	g.users[name] = newUser(name, r)
}

// SetPassword makes password the only password of the default user. If it is empty, any password is accepted.
func (g *Registry) SetPassword(password string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.put(DefaultName, g.defaultUser.Rules().withPassword(password))
}

func (r *Rules) withPassword(password string) *Rules {
	next := *r
	next.noPassword = password == ""
	next.hashes = nil
	if password != "" {
		next.hashes = []string{hashOf([]byte(password))}
	}
	return &next
}

// Delete removes the named user, and reports whether it existed. It does not remove the default user.
func (g *Registry) Delete(name string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.delete(name)
}

func (g *Registry) delete(name string) bool {
	u := g.users[name]
	if u == nil {
		return false
	}
	u.rules.Store(deleted)
	delete(g.users, name)
	return true
}
