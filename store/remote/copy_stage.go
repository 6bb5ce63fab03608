package remote

import (
	"context"
	"crypto/rand"
	_ "embed" // for the script
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/store"
)

// This file copies a group that has a large key. DUMP and RESTORE of such a key would block both servers, and a Raft
// cluster for longer than its election timeout.
//
// Each key of the group is written to a staged key in the destination, a large one in pieces. If the source has not
// changed meanwhile, one script then checks the staged keys and renames them all. Readers of the destination therefore
// never see a partial value, or a table whose records and indexes disagree.
//
// A hash whose fields have TTLs may never stop changing, so it is renamed regardless. The next round then compares it
// with the source.

//go:embed copy_publish.lua
var publishSource string

var publishScript = command.NewLua(publishSource)

// isStaged reports whether name is that of a staged key of any Copy.
func isStaged(name string) bool {
	_, ok := protected.CutStaged(name)
	return ok
}

var (
	errSourceChanged = errors.New("the key changed while it was read")
	errMemberTTL     = errors.New("a member of the set has a TTL")
	errStagedLost    = fmt.Errorf("the destination has evicted or lost a part of the value: %w", store.ErrNoMemory)
)

// A stagedKey is a key whose value is being assembled in the destination.
type stagedKey struct {
	copyKey
	name string // of the staged key

	// The correct range of its length. For a key that is not large, the length is the reply to EXISTS.
	minLength, maxLength int64
	deadline             int64 // in Unix milliseconds; 0 if the key has no TTL
	hasFieldTTLs         bool
}

// ttlOfMissing is the expiration time that a server returns for a key or a field that does not exist.
const ttlOfMissing = -2

// A fieldTTL is the expiration time of a field of a hash, in Unix milliseconds.
type fieldTTL struct {
	field    string
	deadline int64
}

// copyLarge copies a group that has a large key. If the source changes meanwhile, it leaves that to the next round.
func (c *copier) copyLarge(ctx context.Context, g copyGroup) error {
	var err error
	for range copyAttempts {
		err = c.stageAndPublish(ctx, g)
		if !errors.Is(err, errStagedLost) && !c.lostInFailover(err) {
			break
		}
	}
	if errors.Is(err, errSourceChanged) {
		c.markChanged(g)
		return nil
	}
	if errors.Is(err, errMemberTTL) { // only a payload carries it, and the destination decides whether it is supported
		return c.copyWhole(ctx, []copyGroup{g})
	}
	if isRefusedCommand(err) { // DUMP and RESTORE may still be permitted
		c.logWholeCopy()
		return c.copyWhole(ctx, []copyGroup{g})
	}
	return err
}

// isRefusedCommand reports whether err says that a server lacks a command, or denies it to the user.
func isRefusedCommand(err error) bool {
	var refusal arg.Error
	isDenial := errors.As(err, &refusal) && scripterr.IsDenial(refusal.Code, refusal.Text)
	return isDenial || errors.Is(err, errors.ErrUnsupported)
}

func (c *copier) stageAndPublish(ctx context.Context, g copyGroup) (err error) {
	// This attempt includes all earlier changes, so they need not cause another one.
	if err := c.awaitChanges(ctx); err != nil {
		return err
	}
	c.forgetChanges(g)

	// The names are random, so that a delayed piece of a failed attempt cannot become part of this one.
	suffix := protected.StagedMarker + rand.Text()
	var keys []*stagedKey
	for _, k := range g {
		keys = append(keys, &stagedKey{copyKey: k, name: hashslot.Sibling(k.to, suffix)})
	}
	defer func() {
		if err != nil {
			c.discard(ctx, keys)
		}
	}()

	// A key that fails does not cancel the others, because a canceled write could arrive after the cleanup.
	if err := inParallel(keys, func(k *stagedKey) error { return c.stage(ctx, g, k) }); err != nil {
		return err
	}

	if err := c.awaitChanges(ctx); err != nil {
		return err
	}
	changesByItself := len(keys) == 1 && keys[0].hasFieldTTLs
	if c.hasChanged(g) && !changesByItself {
		c.markBusy(g)
		return errSourceChanged
	}
	if err := c.from.checkPrimaries(ctx); err != nil { // another primary may not have reported its changes
		return err
	}
	return c.publish(ctx, keys)
}

// markBusy lets later attempts to copy g end at its first change. The first attempt goes on, to show before
// CopyOptions.Cutover that the destination accepts the value and has room for it.
func (c *copier) markBusy(g copyGroup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.busy[g[0].to] = true
}

func (c *copier) isBusy(g copyGroup) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.busy[g[0].to]
}

// discard tries to delete the staged keys of a failed attempt, even if ctx is done.
func (c *copier) discard(ctx context.Context, keys []*stagedKey) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.to.opts.Timeout)
	defer cancel()
	var names []string
	for _, k := range keys {
		names = append(names, k.name)
	}
	// If an ACL denies their names, the keys do not exist.
	if err := c.to.unlink(ctx, names); err != nil && !isRefusedCommand(err) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.leftovers = append(c.leftovers, names...)
	}
}

// stage writes the value of k, a key of g, to its staged key.
func (c *copier) stage(ctx context.Context, g copyGroup, k *stagedKey) error {
	if k.large == nil {
		return c.stageWhole(ctx, k)
	}

	var ttls []fieldTTL
	for page, err := range c.from.pages(ctx, k.from, k.large) {
		isFutile := len(ttls) == 0 && c.isBusy(g) && c.hasChanged(g)
		if isFutile || errors.Is(err, store.ErrWrongType) {
			return errSourceChanged
		}
		if err != nil {
			return err
		}
		for piece := range k.large.pieces(page) {
			if k.large == hashCollection {
				piece, ttls, err = c.readFieldTTLs(ctx, k.from, piece, ttls)
				if err != nil {
					return err
				}
			}
			if k.large == setCollection {
				if err := c.from.checkMemberTTLs(ctx, k.from, piece); err != nil {
					return err
				}
			}
			if len(piece) == 0 {
				continue
			}
			added, err := c.to.write(ctx, k.name, k.large.addCommand(k.name, piece))
			if err != nil {
				return err
			}
			// An element that the scan repeats is added once. If elements are lost, the sum exceeds the length.
			k.maxLength += added.N
		}
	}
	k.minLength = k.maxLength
	k.hasFieldTTLs = len(ttls) > 0

	deadline, err := c.from.read(ctx, stringArgs("PEXPIRETIME", k.from))
	if err != nil {
		return err
	}
	if deadline.N == ttlOfMissing { // it has expired, which a server may report later
		return errSourceChanged
	}
	k.deadline = max(deadline.N, 0)
	return c.stageFieldTTLs(ctx, k, ttls)
}

// stageWhole stages a key that is not large itself.
func (c *copier) stageWhole(ctx context.Context, k *stagedKey) error {
	dumps, err := c.dump(ctx, copyGroup{k.copyKey})
	if err != nil || dumps[0].payload == nil {
		return err
	}
	k.minLength = 1
	k.maxLength = 1

	// A staged key that expired would look as if it had been evicted.
	k.deadline = dumps[0].deadline
	dumps[0].deadline = 0
	return c.restore(ctx, []string{k.name}, dumps)
}

// readFieldTTLs appends the TTLs of the fields in a piece of the named hash to ttls. It also returns the piece without
// the fields that have expired since the scan.
func (c *copier) readFieldTTLs(
	ctx context.Context, name string, piece []reply.Value, ttls []fieldTTL,
) ([]reply.Value, []fieldTTL, error) {
	deadlines, err := c.from.fieldDeadlines(ctx, name, piece)
	if errors.Is(err, store.ErrWrongType) {
		return nil, nil, errSourceChanged
	}
	if err != nil {
		return nil, nil, err
	}
	live := make([]reply.Value, 0, len(piece))
	for i, deadline := range deadlines {
		if deadline == ttlOfMissing {
			continue
		}
		if deadline > 0 {
			ttls = append(ttls, fieldTTL{string(piece[2*i].Text), deadline})
		}
		live = append(live, piece[2*i], piece[2*i+1])
	}
	return live, ttls, nil
}

// fieldDeadlines returns the expiration time of each field in a piece of the named hash. It is ttlOfMissing for a
// missing field, and otherwise not positive if the field has no TTL.
func (s *copySide) fieldDeadlines(ctx context.Context, name string, piece []reply.Value) ([]int64, error) {
	deadlines := make([]int64, len(piece)/2)
	if s.noFieldTTLs.Load() {
		return deadlines, nil
	}
	args := stringArgs("HPEXPIRETIME", name, "FIELDS", strconv.Itoa(len(deadlines)))
	for i := 0; i < len(piece); i += 2 {
		args = append(args, piece[i].Text)
	}
	v, err := s.read(ctx, args)
	if errors.Is(err, errors.ErrUnsupported) { // the server is older than Redis 7.4
		s.noFieldTTLs.Store(true)
		return deadlines, nil
	}
	if err != nil {
		return nil, err
	}
	for i := range deadlines {
		deadlines[i] = v.At(i).N
	}
	return deadlines, nil
}

// checkMemberTTLs returns errMemberTTL if a member in a piece of the named set has a TTL.
func (s *copySide) checkMemberTTLs(ctx context.Context, name string, piece []reply.Value) error {
	if s.noMemberTTLs.Load() {
		return nil
	}
	args := stringArgs("SPEXPIRETIME", name, "MEMBERS", strconv.Itoa(len(piece)))
	for i := range piece {
		args = append(args, piece[i].Text)
	}
	deadlines, err := s.read(ctx, args)
	switch {
	case errors.Is(err, errors.ErrUnsupported): // the server is older than Redis 8.12
		s.noMemberTTLs.Store(true)
		return nil
	case errors.Is(err, store.ErrWrongType):
		return errSourceChanged
	case slices.ContainsFunc(deadlines.Elems, func(deadline reply.Value) bool { return deadline.N > 0 }):
		return errMemberTTL
	}
	return err
}

// stageFieldTTLs sets the TTLs of the fields of a staged hash that has all its fields.
//
// Fields may expire from then on, so the exact length is checked first. Later, an eviction leaves no key at all,
// because HPEXPIREAT does not create one.
func (c *copier) stageFieldTTLs(ctx context.Context, k *stagedKey, ttls []fieldTTL) error {
	if len(ttls) == 0 {
		return nil
	}
	length, err := c.to.read(ctx, stringArgs("HLEN", k.name))
	if err != nil {
		return err
	}
	if length.N != k.maxLength {
		return errStagedLost
	}

	const argsPerField = 6
	var commands [][][]byte
	var latest int64
	size := 0
	for i, ttl := range ttls {
		latest = max(latest, ttl.deadline)
		deadline := strconv.FormatInt(ttl.deadline, 10)
		commands = append(commands, stringArgs("HPEXPIREAT", k.name, deadline, "FIELDS", "1", ttl.field))
		size += len(k.name) + len(ttl.field)
		if len(commands) < maxPieceArgs/argsPerField && size < maxPieceBytes && i < len(ttls)-1 {
			continue
		}
		if _, err := c.to.write(ctx, k.name, commands...); err != nil {
			return fmt.Errorf("the destination cannot set the TTLs of its fields: %w", err)
		}
		commands = nil
		size = 0
	}

	k.minLength = k.maxLength - int64(len(ttls))
	if k.minLength > 0 {
		return nil
	}
	// The staged key may be missing only if its last field has expired.
	now, err := c.to.store.Now(ctx)
	if err != nil || now.UnixMilli() < latest {
		k.minLength = 1
	}
	return nil
}

// publish gives staged keys their names, unless one of them is incomplete.
func (c *copier) publish(ctx context.Context, keys []*stagedKey) error {
	var names, checks []string
	for _, k := range keys {
		names = append(names, k.to, k.name)
		lengthCommand := "EXISTS"
		if k.large != nil {
			lengthCommand = k.large.length
		}
		checks = append(checks, lengthCommand)
		for _, n := range []int64{k.minLength, k.maxLength, k.deadline} {
			checks = append(checks, strconv.FormatInt(n, 10))
		}
	}
	header := []string{"EVALSHA", publishScript.SHA, strconv.Itoa(len(names))}
	q := c.to.request(&publication, names, stringArgs(slices.Concat(header, names, checks)...))
	q.Script = publishScript
	published, err := c.to.Do(ctx, q)
	if err != nil {
		return err
	}
	if published.N == 0 {
		return errStagedLost
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.streams, keys[0].to)
	for _, k := range keys {
		if k.maxLength > 0 {
			c.copied++
		}
	}
	return nil
}

var publication = command.Info{Name: "evalsha", Flags: command.Write}
