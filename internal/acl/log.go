package acl

import (
	"slices"
	"sync"
)

// A Denial describes a denied call or a failed authentication.
type Denial struct {
	Reason  Reason
	Context string // "toplevel", "multi" or "lua"
	Object  string // the command, key or channel
	User    string
}

// An Entry counts equal denials.
type Entry struct {
	Denial
	ID               int64
	Count            int64
	Client           string // the last client, as in CLIENT INFO
	Created, Updated int64  // Unix milliseconds
}

// A Log holds the most recent denials (Redis: ACL LOG). The zero value is ready to use, and it is safe for
// concurrent use.
type Log struct {
	mu      sync.Mutex
	entries []Entry // oldest first
	nextID  int64
}

const (
	// A denial is counted in an equal entry if that is among the groupEntries newest ones and was updated within
	// groupMillis.
	groupEntries, groupMillis = 10, 60_000
	// MaxLogged is the number of bytes of an object or a user name that an entry keeps.
	MaxLogged = 1024
)

// Add records a denial at the Unix time now, in milliseconds, and keeps at most maxLen entries.
func (l *Log) Add(d Denial, client string, now, maxLen int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := Entry{Denial: d, ID: l.nextID, Created: now}
	recent := max(len(l.entries)-groupEntries, 0)
	if i := slices.IndexFunc(l.entries[recent:], func(e Entry) bool { return e.Denial == d && now-e.Updated <= groupMillis }); i >= 0 {
		e = l.entries[recent+i]
		l.entries = slices.Delete(l.entries, recent+i, recent+i+1)
	} else {
		l.nextID++
	}
	e.Count++
	e.Client = client
	e.Updated = now
	l.entries = append(l.entries, e)
	if extra := int64(len(l.entries)) - maxLen; extra > 0 {
		clear(l.entries[:extra])
		l.entries = l.entries[extra:]
	}
}

// Newest returns at most n entries, newest first.
func (l *Log) Newest(n int64) []Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	total := int64(len(l.entries))
	list := slices.Clone(l.entries[total-min(max(n, 0), total):])
	slices.Reverse(list)
	return list
}

// Reset removes all entries.
func (l *Log) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = nil
}
