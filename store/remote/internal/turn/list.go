package turn

import (
	"context"
	"crypto/sha256"
	_ "embed" // for the scripts
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/internal/hashslot"
)

// This file accesses the lists of stores on the server. Different versions of Reside may share them.

const (
	// listTTL removes the list of a store that has died. Waiting stores change their list once in each lease.
	listTTL = 2 * lease
	// deniedPause is how long a store does without turns after it has found that it lacks the permission.
	deniedPause = time.Minute
)

var (
	//go:embed update.lua
	updateSource string
	//go:embed permitted.lua
	permittedSource string

	updateScript    = command.NewLua(updateSource)
	permittedScript = readOnly(command.NewLua(permittedSource))

	readInfo  = command.Info{Name: "get"}
	writeInfo = command.Info{Name: "eval", Flags: command.Write}
)

func readOnly(s *command.Lua) *command.Lua {
	s.ReadOnly = true
	return s
}

var errDenied = errors.New("turn: permission denied")

// namespace returns the start of the names of the lists for the items of a key. The lists of a table begin like its
// keys, so that the same ACL rule applies. Other lists do not, because a program that scans for its keys would find them.
func namespace(key string) string {
	if _, isTable := protected.Table.Parse([]byte(key)); isTable {
		return key[:strings.LastIndexByte(key, ':')] + ":turn:"
	}
	return plainNamespace
}

const plainNamespace = "reside:turn:"

// A list is the key that holds the IDs of the stores that wait for an item.
type list struct {
	queues *Queues
	item   command.Item
	key    engine.Key
}

// listOf returns the list for item. It is in the item's slot, so that it is available whenever the item is.
func (qs *Queues) listOf(item command.Item) list {
	name := namespace(item.Key)
	if name == plainNamespace {
		name += fmt.Sprintf("{%d}:", hashslot.Tag(hashslot.KeySlot([]byte(item.Key))))
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", item.Key, item.Low, item.High))
	name += fmt.Sprintf("%x", sum[:8])
	return list{qs, item, engine.StringKey(name).In(item.DB)}
}

// read returns the IDs in the list, and reports whether its key exists.
func (l list) read() (ids []string, exists bool, err error) {
	v, err := l.send(&readInfo, l.key, nil, "GET", string(l.key.B))
	return strings.Fields(string(v.Text)), v.NotNull(), err
}

// A removal says how update removes an ID. The file update.lua repeats the values.
type removal string

const (
	remove        removal = "remove" // only that ID
	removeAndKeep removal = "keep"   // the same, but the key remains even if the list is empty
	reset         removal = "reset"  // all IDs, provided that this one is the first
)

// update removes one ID from the list and appends another, and returns the new list. Either ID may be empty.
func (l list) update(how removal, leaving, joining string) (ids []string, err error) {
	ttl := strconv.FormatInt(listTTL.Milliseconds(), 10)
	v, err := l.send(&writeInfo, l.key, updateScript,
		"EVALSHA", updateScript.SHA, "1", string(l.key.B), string(how), leaving, joining, ttl)
	return strings.Fields(string(v.Text)), err
}

// checkPermission returns an error unless the store may use the list. It asks the server only the first time.
func (l list) checkPermission() error {
	space := namespace(l.item.Key)
	if l.queues.isPermitted(space) {
		return nil
	}
	v, err := l.send(&readInfo, engine.StringKey(l.item.Key).In(l.item.DB), permittedScript,
		"EVALSHA_RO", permittedScript.SHA, "1", l.item.Key, string(l.key.B))
	if err != nil {
		return err
	}
	if v.N != 1 {
		l.queues.setAccess(space, access{retryAt: time.Now().Add(deniedPause)})
		return errDenied
	}
	l.queues.setAccess(space, access{permitted: true})
	return nil
}

// logDenial tells the user how to permit turns.
func (l list) logDenial() {
	const message = "conflicting calls cannot take turns"
	pattern := string(glob.Prefix(namespace(l.item.Key)))
	l.queues.local.Log().Emit(message+pattern, slog.LevelWarn, message, "keys", pattern,
		"remedy", "permit EVALSHA, EVAL, GET, SET and DEL on these keys")
}

// send sends a command on key to the primary. After a failure, the store does without turns for a while.
func (l list) send(info *command.Info, key engine.Key, script *command.Lua, args ...string) (reply.Value, error) {
	ctx, cancel := context.WithTimeout(context.Background(), lease)
	defer cancel()
	q := &command.Request{
		Info:           info,
		DB:             key.DB,
		Keys:           []engine.Key{key},
		Commands:       make([][][]byte, 1),
		Script:         script,
		FailsOnReplica: true,
	}
	for _, arg := range args {
		q.Commands[0] = append(q.Commands[0], []byte(arg))
	}
	v, err := l.queues.send(ctx, q)
	if err == nil {
		return v, nil
	}

	pause := lease
	if strings.HasPrefix(string(v.Text), "NOPERM") || errors.Is(err, errors.ErrUnsupported) {
		pause = deniedPause
	}
	l.queues.setAccess(namespace(l.item.Key), access{retryAt: time.Now().Add(pause)})
	return reply.Value{}, err
}

// An access is what a store knows about the lists of one namespace.
type access struct {
	permitted bool
	retryAt   time.Time // until then, the store does without them
}

func (qs *Queues) setAccess(namespace string, a access) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	qs.access[namespace] = a
}

func (qs *Queues) isPermitted(namespace string) bool {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	return qs.access[namespace].permitted
}

// isAvailable reports whether the store should try to use the list for item. The caller must hold qs.mu.
//
// Turns within the process are no substitute. With them, the process nearest to the server would win almost every time.
func (qs *Queues) isAvailable(item command.Item) bool {
	return !time.Now().Before(qs.access[namespace(item.Key)].retryAt)
}
