package remote

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/store"
)

// A copySide is the source or the destination of a Copy.
type copySide struct {
	*servers
	store *store.Store
	db    int
	role  string // for errors

	noFieldTTLs  atomic.Bool // the server lacks HPEXPIRETIME
	noMemberTTLs atomic.Bool // the server lacks SPEXPIRETIME

	// While the primaries are the same and these connections last, no server has restarted or failed over.
	watched survey
	conns   []*conn // one for each primary
}

// openSide returns the side for s, which is valid until release is called.
func openSide(s *store.Store, role string) (side *copySide, release func()) {
	s = current(s)
	client, release := connectTo(s)
	return &copySide{servers: client, store: s, db: bridge.Target(s).DB, role: role}, release
}

// watch records the primaries, and the connection that connect returns for each.
func (s *copySide) watch(ctx context.Context, connect func(node string) (*conn, error)) (err error) {
	s.conns = nil
	s.watched, err = s.surveyOnce(ctx)
	if err != nil {
		return err
	}
	for _, node := range s.watched.nodes() {
		c, err := connect(node)
		if err != nil {
			return err
		}
		s.conns = append(s.conns, c)
	}
	return nil
}

// askPrimaries sends a command on each watched connection, and returns the replies, which may be error replies.
func (s *copySide) askPrimaries(ctx context.Context, args ...string) ([]reply.Value, error) {
	var replies []reply.Value
	for _, c := range s.conns {
		v, err := attemptConn{conn: c}.send(ctx, stringArgs(args...))
		if err != nil {
			return nil, fmt.Errorf("remote: copy: lost a connection to the %s: %w", s.role, failureOf(err).err)
		}
		replies = append(replies, v)
	}
	return replies, nil
}

// checkPrimaries fails if the primaries are not the watched ones.
func (s *copySide) checkPrimaries(ctx context.Context) error {
	if len(s.conns) == 0 {
		return nil
	}
	now, err := s.survey(ctx)
	if err != nil {
		return err
	}
	if now.epoch != s.watched.epoch || !slices.Equal(now.nodes(), s.watched.nodes()) {
		return fmt.Errorf("remote: copy may be incomplete: the %s's set of primary nodes changed while it was running", s.role)
	}
	return nil
}

// scanKeys calls f with batches of all keys. prefixes gives them their names in the destination.
func (s *copySide) scanKeys(
	ctx context.Context, prefixes protected.Prefixes, f func(context.Context, []string) error,
) error {
	var names []string
	for name, err := range s.store.Scan(ctx, store.ScanOptions{Batch: copyBatch}) {
		if err != nil {
			return err
		}
		names = append(names, prefixes.Rename(name))
		if len(names) < copyBatch {
			continue
		}
		if err := f(ctx, names); err != nil {
			return err
		}
		names = names[:0]
	}
	return f(ctx, names)
}

// current returns s, unless s is the local store of a cluster node, whose scans may miss recent keys. In that case it
// returns a store that reads from the leaders, and that must not be closed.
func current(s *store.Store) *store.Store {
	t := bridge.Target(s)
	if c, ok := t.Remote.(*command.Copies); ok {
		leaders := *t
		leaders.Remote = c.Remote
		return store.New(bridge.WithRemote(store.Options{}, leaders))
	}
	return s
}

// primaryRead describes the reads of a Copy. It lacks the flag ReadOnly, because a replica may not have a change yet
// that its primary has reported.
var primaryRead = command.Info{Name: "dump"}

func (s *copySide) key(name string) engine.Key { return engine.StringKey(name).In(s.db) }

func (s *copySide) request(info *command.Info, names []string, commands ...[][]byte) *command.Request {
	q := &command.Request{Info: info, DB: s.db, Commands: commands}
	for _, name := range names {
		q.Keys = append(q.Keys, s.key(name))
	}
	return q
}

// read runs one command that has one key. For an error reply it also returns the reply. Unlike Do, it does not count a
// refusal as a failed call of the program.
func (s *copySide) read(ctx context.Context, args [][]byte) (reply.Value, error) {
	return s.dispatch(ctx, s.request(&primaryRead, []string{string(keyArgument(args))}, args))
}

// keyArgument returns the key of a command that Copy passes to read.
func keyArgument(args [][]byte) []byte {
	if string(args[0]) == "MEMORY" {
		return args[2]
	}
	return args[1]
}

// write runs commands on the named key atomically.
func (s *copySide) write(ctx context.Context, name string, commands ...[][]byte) (reply.Value, error) {
	return s.Do(ctx, s.request(&transaction, []string{name}, commands...))
}

// unlink deletes the named keys, which may be in different slots.
func (s *copySide) unlink(ctx context.Context, names []string) error {
	return inParallel(names, func(name string) error {
		_, err := s.write(ctx, name, stringArgs("UNLINK", name))
		return err
	})
}

// readAll is like read for many commands, but needs only one round trip to each node. An error reply is returned as a
// value if the command is disabled, or if the key has another type.
func (s *copySide) readAll(ctx context.Context, commands [][][]byte) ([]reply.Value, error) {
	byNode := map[string][]int{}
	var failed []int
	for i, args := range commands {
		r, err := s.route(ctx, s.db, []engine.Key{{DB: s.db, B: keyArgument(args)}}, nil)
		if err != nil {
			failed = append(failed, i)
			continue
		}
		byNode[r.addr] = append(byNode[r.addr], i)
	}

	replies := make([]reply.Value, len(commands))
	for addr, indexes := range byNode {
		var pipeline [][][]byte
		for _, i := range indexes {
			pipeline = append(pipeline, commands[i])
		}
		received, err := s.sendPipeline(ctx, addr, pipeline)
		for j, i := range indexes {
			if err != nil || !isAnswer(received[j]) {
				failed = append(failed, i)
				continue
			}
			replies[i] = received[j]
		}
	}

	// A single read follows redirects and outlasts a failover.
	err := inParallel(failed, func(i int) (err error) {
		replies[i], err = s.read(ctx, commands[i])
		if isError(replies[i]) && isAnswer(replies[i]) {
			return nil
		}
		return err
	})
	return replies, err
}

func (s *copySide) sendPipeline(ctx context.Context, addr string, commands [][][]byte) ([]reply.Value, error) {
	c, err := s.sharedConn(ctx, endpoint{addr, s.db, pipelined})
	if err != nil {
		return nil, err
	}
	return attemptConn{conn: c}.roundTrip(ctx, commands...)
}

// isAnswer reports whether readAll returns v as a value.
func isAnswer(v reply.Value) bool {
	if !isError(v) {
		return true
	}
	code, _ := codeAndText(v)
	return code == "WRONGTYPE" || isDisabled(v)
}
