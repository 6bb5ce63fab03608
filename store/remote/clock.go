package remote

import (
	"bytes"
	"context"
	"crypto/rand"
	_ "embed" // for the script
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hashslot"
)

// This file reads the clock of a server that refuses TIME.
//
// Reside's scripts then return [command.NoTime] without having changed anything. From then on the store sends them with
// clock.lua prepended, which sets a temporary key with a TTL, reads its expiration time, and deletes it. The time is
// thus the server's, and is read atomically with the rest of the script.

//go:embed clock.lua
var clockSource string

// clockFallback is a store's state for scripts without TIME.
type clockFallback struct {
	needed  atomic.Bool // a server has refused TIME in a script
	scripts sync.Map    // from the SHA1 of a script to its *command.Lua with clock.lua
}

//go:embed time.lua
var timeSource string

var timeScript = command.NewLua(timeSource)

// timeByScript returns a request that reads the time of the server that has k.
func timeByScript(k engine.Key) *command.Request {
	return &command.Request{
		Info:     &command.Info{Name: "time"},
		DB:       k.DB,
		Keys:     []engine.Key{k},
		Script:   timeScript,
		Commands: [][][]byte{append(stringArgs("EVALSHA", timeScript.SHA, "1"), k.B)},
	}
}

// A sender sends one command and returns its reply, which may be an error reply.
type sender func(context.Context, [][]byte) (reply.Value, error)

// sendScript runs script, for which args is the EVALSHA or EVALSHA_RO command, and returns its reply.
func (c *conn) sendScript(ctx context.Context, send sender, script *command.Lua, args [][]byte) (reply.Value, error) {
	s := c.servers
	if s.needsClock(script) {
		v, denied, err := c.sendWithClock(ctx, send, script, args)
		if !denied {
			return v, err
		}
		// TIME may be allowed by now, or the denial may concern the script's own keys.
		s.clock.needed.Store(false)
	}

	v, err := sendSource(ctx, send, script, args)
	if !script.ReadsTime || !isError(v) || !bytes.HasSuffix(v.Text, []byte(command.NoTime)) {
		return v, err
	}
	v, denied, err := c.sendWithClock(ctx, send, script, args)
	s.clock.needed.Store(!denied)
	return v, err
}

// sendWithClock is like sendScript, but prepends clock.lua. denied reports that the script has not run, because the
// server does not allow that either.
func (c *conn) sendWithClock(
	ctx context.Context, send sender, script *command.Lua, args [][]byte,
) (v reply.Value, denied bool, err error) {
	if c.kind == replica {
		return v, false, unavailable(errReplicaTime) // the primary serves the read instead
	}
	clocked := c.servers.withClock(script)
	numKeys, _ := strconv.Atoi(string(args[2]))
	end := 3 + numKeys
	header := stringArgs("EVALSHA", clocked.SHA, strconv.Itoa(numKeys+1))
	args = slices.Concat(header, args[3:end], [][]byte{clockKey(args[end-1])}, args[end:])
	v, err = sendSource(ctx, send, clocked, args)
	if !isError(v) || script.Raised(v.Text) {
		return v, false, err
	}

	var noClock bool
	v.Text, noClock = bytes.CutPrefix(v.Text, []byte("NOCLOCK "))
	code, text := codeAndText(v)
	staysReplica := c.role == "replica" && c.mode == "standalone"
	switch {
	case code == "NOPERM", code == "ERR" && noClock:
		v.Text = []byte("NOPERM the server refuses TIME, and a script cannot use a temporary key instead: " + text)
		return v, true, nil
	case code == "READONLY" && staysReplica && (script.ReadOnly || script == timeScript):
		v.Text = []byte("NOPERM the server refuses TIME, and a replica cannot use a temporary key instead")
		return v, true, nil
	}
	return v, false, nil
}

// needsClock reports whether script, which may be nil, must be sent with clock.lua.
func (s *servers) needsClock(script *command.Lua) bool {
	return script != nil && script.ReadsTime && s.clock.needed.Load()
}

var quotedCommand = regexp.MustCompile(`'([A-Z]+)'`)

// withClock returns script with clock.lua prepended.
func (s *servers) withClock(script *command.Lua) *command.Lua {
	if known, ok := s.clock.scripts.Load(script.SHA); ok {
		return known.(*command.Lua)
	}

	var source strings.Builder
	body := script.Source
	if strings.HasPrefix(body, "#!") {
		var shebang string
		shebang, body, _ = strings.Cut(body, "\n")
		source.WriteString(strings.Replace(shebang, "no-writes", "allow-oom", 1) + "\n")
	}
	var entries []string
	for _, m := range quotedCommand.FindAllStringSubmatch(body, -1) {
		named, _ := s.txConfig.Commands().FindCalled(stringArgs(m[1]))
		if named != nil && named.Meta().Flags.Has(command.Write) {
			entries = appendNew(entries, fmt.Sprintf("%s = %t", m[1], named.Meta().Flags.Has(command.DenyOOM)))
		}
	}
	fmt.Fprintf(&source, "local needsMemory = {%s}\n%s%s", strings.Join(entries, ", "), clockSource, body)

	clocked := *script
	clocked.Source = source.String()
	clocked.SHA = command.NewLua(clocked.Source).SHA
	clocked.ReadOnly = false
	s.clock.scripts.Store(script.SHA, &clocked)
	return &clocked
}

// clockSuffix is random, because the names of a limiter's keys may come from a program's clients.
var clockSuffix = sync.OnceValue(func() string { return ":reside-clock:" + rand.Text() })

// clockKey returns the name of an unused key in the slot of key. It begins like key, so that the same ACL rule applies.
func clockKey(key []byte) []byte {
	slot := hashslot.KeySlot(key)
	name := append(slices.Clip(key), clockSuffix()...)
	if hashslot.KeySlot(name) == slot {
		return name
	}
	prefix, _, _ := bytes.Cut(key, []byte("{")) // a stray brace would disable the hash tag
	return fmt.Appendf(nil, "%s%s{%d}", prefix, clockSuffix(), hashslot.Tag(slot))
}
