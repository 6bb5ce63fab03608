package compare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/residedb/reside/internal/wire/client"
)

// pageSize is the number of keys or elements requested at a time, so that no command blocks a server for long.
const pageSize = 500

// side is the connection to one of the two servers.
type side struct {
	*client.Conn
	address       client.Address
	sizes         map[int]int64 // number of keys in each non-empty database
	hasExpireTime bool          // the server supports PEXPIRETIME
	hasFieldTTL   bool          // the server supports TTLs on hash fields
	absent        bool          // the server lacks the selected database
}

func connect(ctx context.Context, a client.Address, o Options) (s *side, err error) {
	s = &side{address: a, sizes: map[int]int64{}}
	if s.Conn, err = a.Dial(ctx, o.TLS, o.Timeout); err != nil {
		return nil, s.wrapError(err)
	}
	s.enqueue(func(r client.Reply) {
		for line := range strings.Lines(r.Text) {
			var db int
			var keys int64
			if _, err := fmt.Sscanf(line, "db%d:keys=%d", &db, &keys); err == nil {
				s.sizes[db] = keys
			}
		}
	}, "INFO", "keyspace")
	s.probe(&s.hasExpireTime, "PEXPIRETIME", "")
	s.probe(&s.hasFieldTTL, "HPEXPIRETIME", "", "FIELDS", 1, "")
	return s, s.wrapError(s.Flush(ctx))
}

// probe tests whether the server supports a command. It queues the command in args, and stores the answer in *has
// when the reply arrives.
func (s *side) probe(has *bool, args ...any) {
	s.Queue(func(r client.Reply) error {
		*has = !r.HasErrorPrefix("ERR unknown command")
		return nil
	}, args...)
}

// wrapError prefixes err with the server's address. It returns nil if err is nil.
func (s *side) wrapError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", s.address, err)
}

// enqueue queues the command in args, which reads part of a key's value, and calls onReply with the reply if the
// command succeeds. An error reply fails the comparison, unless it means that the key was changed concurrently, as
// WRONGTYPE does. Such a reply is ignored, which leaves the value incomplete. The key then appears to differ
// between the servers, and is read again when differing keys are rechecked.
func (s *side) enqueue(onReply func(client.Reply), args ...any) {
	s.Queue(func(r client.Reply) error {
		switch {
		case r.Err == nil:
			onReply(r)
		case r.HasErrorPrefix("MOVED"), r.HasErrorPrefix("ASK"):
			return errors.New("the server redirected a key to another cluster node: compare only nodes that own the same slots")
		case !r.HasErrorPrefix("WRONGTYPE") && !r.HasErrorPrefix("NOGROUP") && !r.HasErrorPrefix("ERR no such key"):
			return fmt.Errorf("%s: %w", args[0], r.Err)
		}
		return nil
	}, args...)
}

// selectDB selects database db. A database that the server lacks is treated as empty, unless the address names it.
func (s *side) selectDB(ctx context.Context, db int) error {
	s.probe(new(bool), "READONLY") // for a replica in a cluster
	r, err := s.Do(ctx, "SELECT", db)
	refused := r.HasErrorPrefix("ERR DB index") || r.HasErrorPrefix("ERR SELECT is not allowed")
	s.absent = s.address.DB < 0 && refused
	if s.absent {
		return nil
	}
	if db == 0 && r.HasErrorPrefix("NOPERM") {
		return nil
	}
	return s.wrapError(err)
}

// scan iterates over the server's keys with SCAN, and calls onPage for every page of keys. The parameter match is
// the MATCH pattern, or "" for all keys. The callback's second argument estimates how many keys the server examined
// for that page, including those that did not match.
func (s *side) scan(ctx context.Context, match string, onPage func(keys []string, passed int) error) error {
	if s.absent {
		return nil
	}
	cursor := "0"
	for {
		r, err := s.Do(ctx, "SCAN", cursor, "COUNT", pageSize, "MATCH", cmp.Or(match, "*"))
		if err != nil {
			return s.wrapError(err)
		}
		keys := r.At(1).Texts()
		passed := len(keys)
		cursor = r.At(0).Text
		if match != "" {
			passed = pageSize
		}
		if err := onPage(keys, passed); err != nil {
			return err
		}
		if cursor == "0" {
			return nil
		}
	}
}

// missing returns those of keys that do not exist on the server.
func (s *side) missing(ctx context.Context, keys []string) (found []string, err error) {
	if s.absent {
		return keys, nil
	}
	for _, key := range keys {
		s.enqueue(func(r client.Reply) {
			if r.Int() == 0 {
				found = append(found, key)
			}
		}, "EXISTS", key)
	}
	err = s.Flush(ctx)
	return found, s.wrapError(err)
}

// values reads the values of keys, pipelining the commands for all of them.
func (s *side) values(ctx context.Context, keys []string) ([]value, error) {
	all := make([]value, len(keys))
	for i, key := range keys {
		all[i] = (value{side: s, key: key, kind: none})
		if !s.absent {
			all[i].read()
		}
	}
	return all, s.wrapError(s.Flush(ctx))
}
