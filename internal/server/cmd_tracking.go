package server

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

func trackingDefs() []command.Command {
	return []command.Command{
		command.DefineSession(clientInfo("tracking", "6.0.0", command.WholeStore, "Configures invalidation messages for client-side caching."),
			(*trackingArgs).walk, (*conn).track, &reply.OK),
		command.DefineSession(clientInfo("caching", "6.0.0", 0, "Sets whether the keys of the next command are tracked."), (*cachingArgs).walk, (*conn).cache, &reply.OK),
		command.DefineSession(clientInfo("getredir", "6.0.0", 0, "Returns the ID of the client that receives this client's invalidations."), (*command.NoArgs).Walk,
			func(c *conn, _ command.NoArgs) (int64, error) { return c.redirect(), nil }, &reply.Int),
		command.DefineSession(clientInfo("trackinginfo", "6.2.0", 0, "Returns the connection's tracking settings."), (*command.NoArgs).Walk, (*conn).trackingInfo, &funcCodec),
	}
}

// tracking holds a client's CLIENT TRACKING options. It is part of the profile. Transactions that invalidate keys
// read it while they hold the key locks.
type tracking struct {
	on, bcast, optIn, optOut, noLoop bool

	caching  bool     // CLIENT CACHING was called for the next command
	target   int64    // ID of the REDIRECT client, or 0
	prefixes []string // sorted
}

func (t *tracking) mode() engine.TrackMode {
	return engine.TrackMode{On: t.on, Broadcast: t.bcast, NoLoop: t.noLoop, Prefixes: t.prefixes}
}

type trackingArgs struct {
	mode       uint8
	redirected bool
	target     int64
	prefixes   [][]byte
	prefixed   bool

	bcast, optIn, optOut, noLoop bool
}

func (a *trackingArgs) walk(w *arg.Walker) {
	w.Word("status", &a.mode, "ON", "OFF")
	for w.Options() {
		again := w.Decoding() && a.redirected
		if w.OptionN("REDIRECT", 1, &a.redirected) {
			if again {
				w.Fail(arg.Errf("A client can only redirect to a single other client"))
			}
			w.Int("client-id", &a.target)
		}
		a.walkPrefixes(w)
		w.Flag("BCAST", &a.bcast)
		w.Flag("OPTIN", &a.optIn)
		w.Flag("OPTOUT", &a.optOut)
		w.Flag("NOLOOP", &a.noLoop)
	}
}

func (a *trackingArgs) walkPrefixes(w *arg.Walker) {
	if !w.Decoding() && !w.Describing() {
		for i := range a.prefixes {
			w.Token("PREFIX")
			w.Bytes("prefix", &a.prefixes[i])
		}
		return
	}
	var prefix []byte
	if w.OptionN("PREFIX", 1, &a.prefixed) {
		w.Repeats(true)
		w.Bytes("prefix", &prefix)
		a.prefixes = append(a.prefixes, prefix)
	}
}

func (c *conn) track(a trackingArgs) (r reply.None, err error) {
	if err := c.checkTarget(&a); err != nil {
		return r, err
	}
	if a.mode == 2 {
		return r, c.setTracking(tracking{})
	}
	if err := c.checkMode(&a); err != nil {
		return r, err
	}
	next := tracking{
		on:      true,
		bcast:   a.bcast,
		optIn:   a.optIn,
		optOut:  a.optOut,
		noLoop:  a.noLoop,
		caching: c.tracking.caching,
		target:  a.target,
	}
	if a.bcast {
		prefixes := slices.Clone(c.tracking.prefixes)
		for _, p := range a.prefixes {
			prefixes = append(prefixes, string(p))
		}
		if len(a.prefixes) == 0 {
			prefixes = append(prefixes, "")
		}
		slices.Sort(prefixes)
		next.prefixes = slices.Compact(prefixes)
	}
	return r, c.setTracking(next)
}

// checkTarget returns an error if the REDIRECT client of CLIENT TRACKING does not exist.
func (c *conn) checkTarget(a *trackingArgs) error {
	if !a.redirected {
		return nil
	}
	if c.srv.client(a.target) == nil {
		return arg.Errf("The client ID you want redirect to does not exist")
	}
	return nil
}

// checkMode returns an error if the CLIENT TRACKING options conflict with each other or with the current mode. The
// checks are in the same order as in Redis.
func (c *conn) checkMode(a *trackingArgs) error {
	was := &c.tracking
	switch {
	case !a.bcast && len(a.prefixes) > 0:
		return arg.Errf("PREFIX option requires BCAST mode to be enabled")
	case was.on && was.bcast != a.bcast:
		return arg.Errf("You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode.")
	case a.bcast && (a.optIn || a.optOut):
		return arg.Errf("OPTIN and OPTOUT are not compatible with BCAST")
	case a.optIn && a.optOut:
		return arg.Errf("You can't specify both OPTIN mode and OPTOUT mode")
	case a.optIn && was.optOut, a.optOut && was.optIn:
		return arg.Errf("You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode.")
	}
	return checkPrefixes(was.prefixes, a.prefixes)
}

// checkPrefixes returns an error if one of the new CLIENT TRACKING prefixes in given overlaps another new prefix,
// or one of the client's existing prefixes.
func checkPrefixes(existing []string, given [][]byte) error {
	overlap := func(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }
	suspect := overlapping(existing, given)
	for i, p := range given {
		if !suspect[string(p)] {
			continue
		}
		for _, old := range existing {
			if overlap(old, string(p)) {
				return arg.Errf("Prefix '%s' overlaps with an existing prefix '%s'. Prefixes for a single client must not overlap.", p, old)
			}
		}
		for _, other := range given[i+1:] {
			if overlap(string(p), string(other)) {
				return arg.Errf("Prefix '%s' overlaps with another provided prefix '%s'. Prefixes for a single client must not overlap.", p, other)
			}
		}
	}
	return nil
}

// overlapping returns the tracking prefixes, among the existing and the given ones, that overlap another prefix.
// Two prefixes overlap if one begins with the other. O(n log n).
func overlapping(existing []string, given [][]byte) map[string]bool {
	all := slices.Clone(existing)
	for _, p := range given {
		all = append(all, string(p))
	}
	slices.Sort(all)
	found := map[string]bool{}
	shortest := 0 // a prefix sorts directly before all that begin with it
	for i := 1; i < len(all); i++ {
		if strings.HasPrefix(all[i], all[shortest]) {
			found[all[i]] = true
			found[all[shortest]] = true
		} else {
			shortest = i
		}
	}
	return found
}

// setTracking replaces the client's tracking options. The client keeps the same engine.Tracker until it
// disconnects.
func (c *conn) setTracking(next tracking) error {
	if c.tracker == nil && !next.on {
		return nil
	}
	var size int64
	for _, p := range next.prefixes {
		size += stateSize(len(p))
	}
	if err := c.checkState(size - c.state.prefixes); err != nil {
		return err
	}
	if c.tracker == nil {
		c.tracker = &engine.Tracker{Invalidate: func(keys []string, own, served bool) {
			c.invalidate(c.tracking.target, keys, own, served)
		}}
	}
	if next.on && !c.tracking.on {
		c.pushes.held.Store(heldFirst)
	}
	defer c.notifyRouter(eventTrackingChanged)
	return c.withAllLocks(func(tx *engine.Tx) {
		c.update(func() { c.tracking = next })
		c.state.prefixes = size
		c.broken.Store(false)
		tx.Track(c.tracker, next.mode())
	})
}

// invalidate sends a CLIENT TRACKING invalidation message for keys to the client or its REDIRECT target. A nil
// slice means all keys. It is called while the keys are locked.
//
// own is true if the client's own running command changed the keys. wasServed is true if the client's blocking
// command, such as BLPOP, changed them when it was served. In both cases the client receives the message after that
// command's reply.
func (c *conn) invalidate(target int64, keys []string, own, wasServed bool) {
	// A broadcast covers keys that the client has never read, so it could reveal the names of forbidden ones.
	if rules := c.currentUser().Rules(); keys != nil && !rules.Unrestricted() && c.trackingOptions().bcast {
		keys = slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !rules.Reads([]byte(key)) })
		if len(keys) == 0 {
			return
		}
	}
	by := direct
	if wasServed {
		by = served
	}
	var connected bool
	if target == 0 {
		connected = c.push(own, by, func(w *wire.Writer) { putInvalidation(w, keys) })
	} else if to := c.srv.client(target); to != nil {
		connected = to.pushFor(c, keys, own, by)
	}
	if !connected {
		c.broken.Store(true)
		c.push(own, by, func(w *wire.Writer) {
			w.Push(2)
			w.BulkString("tracking-redir-broken")
			w.Int(target)
		})
	}
}

// pushFor sends c an invalidation message on behalf of origin, a client that tracks keys with REDIRECT to c. It
// reports whether c is still connected. In RESP2 the message is a pub/sub message, which c receives only if it has
// a subscription. The parameters own and lane order the message relative to replies, as in c.push, and apply only
// if origin is c itself.
func (c *conn) pushFor(origin *conn, keys []string, own bool, lane pushLane) (connected bool) {
	if !c.pushes.accepted.Load() && c.idleTimeout.subscribed.Load() {
		return c.push(false, published, func(w *wire.Writer) {
			w.Push(3)
			w.BulkString("message")
			w.BulkString("__redis__:invalidate")
			putKeys(w, keys)
		})
	}
	if c != origin {
		own = false
		lane = direct
	}
	return c.push(own, lane, func(w *wire.Writer) { putInvalidation(w, keys) })
}

func putInvalidation(w *wire.Writer, keys []string) {
	w.Push(2)
	w.BulkString("invalidate")
	putKeys(w, keys)
}

// putKeys writes keys as an array, or null, meaning all keys, if keys is nil.
func putKeys(w *wire.Writer, keys []string) {
	if keys == nil {
		w.Null()
		return
	}
	w.Array(len(keys))
	for _, k := range keys {
		w.BulkString(k)
	}
}

// trackKeys adds the keys of a read-only command to the tracking table, if the client may cache them. tx must hold
// the keys.
func (c *conn) trackKeys(tx *engine.Tx, flags command.Flags, keys []engine.Key) {
	if c.tracker == nil || !flags.Has(command.ReadOnly) {
		return
	}
	if !c.pushes.unsentReads.Load() {
		c.pushes.readSeq.Store(c.srv.invalidations.last.Load())
		c.pushes.unsentReads.Store(true)
	}
	if c.tracking.caches() {
		tx.TrackKeys(c.tracker, keys)
	}
}

// caches reports whether the client may cache the keys of the running command.
func (t *tracking) caches() bool {
	switch {
	case t.optIn:
		return t.caching
	case t.optOut:
		return !t.caching
	}
	return t.on && !t.bcast
}

// trimTracked enforces tracking-table-max-keys after a command, if the client uses tracking.
func (c *conn) trimTracked() {
	if c.tracker != nil {
		c.srv.trimTracked(c.eng, c.tracker)
	}
}

func (s *Server) trimTracked(e *engine.Engine, by *engine.Tracker) {
	e.TrimTracked(cmp.Or(s.settings.Load().trackedKeys, math.MaxInt64), by)
}

// untrack stops push messages and key tracking for a client that is disconnecting.
func (c *conn) untrack() {
	c.pushes.close()
	if c.tracker != nil {
		c.srv.eng.RemoveTracker(c.tracker)
	}
}

// cachingArgs holds the YES or NO of CLIENT CACHING. It is validated after the client's tracking mode.
type cachingArgs struct{ word []byte }

func (a *cachingArgs) walk(w *arg.Walker) {
	if w.Describing() {
		w.Word("mode", new(uint8), "YES", "NO")
	} else {
		w.Bytes("mode", &a.word)
	}
}

// cache implements CLIENT CACHING, which applies to the next command, or to the whole transaction if that is MULTI.
func (c *conn) cache(a cachingArgs) (r reply.None, err error) {
	t := &c.tracking
	word := lower(a.word)
	switch {
	case !t.on:
		return r, arg.Errf("CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled")
	case word == "yes" && !t.optIn:
		return r, arg.Errf("CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	case word == "no" && !t.optOut:
		return r, arg.Errf("CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
	case word != "yes" && word != "no":
		return r, arg.ErrSyntax
	}
	c.update(func() { c.tracking.caching = true })
	return r, nil
}

// endCaching clears the CLIENT CACHING flag after cmd has run. CLIENT subcommands do not clear it, and in a
// transaction it lasts until EXEC.
func (c *conn) endCaching(cmd *command.Named) {
	if c.multi == nil && (cmd == nil || !strings.HasPrefix(cmd.Meta().Name, "client")) {
		c.update(func() { c.tracking.caching = false })
	}
}

// redirect returns the ID of the client's REDIRECT target, 0 if there is none, or -1 if tracking is off.
func (c *conn) redirect() int64 {
	if !c.tracking.on {
		return -1
	}
	return c.tracking.target
}

// trackingInfo implements CLIENT TRACKINGINFO.
func (c *conn) trackingInfo(command.NoArgs) (replyFunc, error) {
	tracking := c.tracking
	broken := c.broken.Load()
	flags := []string{"off"}
	if tracking.on {
		flags[0] = "on"
	}
	for _, f := range []struct {
		set  bool
		name string
	}{{tracking.bcast, "bcast"}, {tracking.optIn, "optin"}, {tracking.optIn && tracking.caching, "caching-yes"}, {tracking.optOut, "optout"}, {tracking.optOut && tracking.caching, "caching-no"},
		{tracking.noLoop, "noloop"}, {broken, "broken_redirect"}} {
		if f.set {
			flags = append(flags, f.name)
		}
	}
	return func(w *wire.Writer) {
		w.Map(3)
		w.BulkString("flags")
		w.Set(len(flags))
		for _, f := range flags {
			w.BulkString(f)
		}
		w.BulkString("redirect")
		w.Int(c.redirect())
		w.BulkString("prefixes")
		w.Array(len(tracking.prefixes))
		for _, p := range tracking.prefixes {
			w.BulkString(p)
		}
	}, nil
}

// invalidateAll tells a tracking client that all keys may have changed. It may be called from any goroutine.
func (c *conn) invalidateAll() {
	if t := c.trackingOptions(); t.on {
		c.invalidate(t.target, nil, false, false)
	}
}
