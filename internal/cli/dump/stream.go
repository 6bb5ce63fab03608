package dump

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net"
	"time"

	"github.com/residedb/reside/internal/wire/client"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// stream is the JSON form of a stream. Only Entries is required. The idle times of consumers are not included.
type stream struct {
	Entries [][]text        `json:"entries"`          // each is an ID followed by alternating names and values
	Last    string          `json:"last,omitzero"`    // the last generated ID
	Added   int64           `json:"added,omitzero"`   // the number of entries ever added
	Deleted string          `json:"deleted,omitzero"` // the highest deleted ID
	Groups  []consumerGroup `json:"groups,omitempty"`
}

// consumerGroup is the JSON form of a consumer group.
type consumerGroup struct {
	Name    text      `json:"name"`
	Last    string    `json:"last"`          // the last delivered ID
	Read    *int64    `json:"read,omitzero"` // the number of entries read, if known
	Names   []text    `json:"consumers,omitempty"`
	Pending []pending `json:"pending,omitempty"`
}

// pending is a message that a consumer has not acknowledged.
type pending struct {
	ID       string    `json:"id"`
	Consumer text      `json:"consumer"`
	Given    timestamp `json:"given"`
	Tries    int64     `json:"tries"`
}

// asClient calls f with a RESP client connected to database db of s. Redis commands expose state that typed handles
// do not, such as all of a stream's metadata.
func asClient(s *store.Store, db int, f func(c *client.Conn) error) error {
	srv := resp.NewServer(s, resp.Options{})
	here, there := net.Pipe()
	srv.ServeConn(there)
	c := client.New(here, 0)
	c.Queue(func(r client.Reply) error { return r.Err }, "SELECT", db)
	return errors.Join(f(c), c.Close(), srv.Close())
}

// streamOf returns the JSON form of the stream at key.
func streamOf(ctx context.Context, in *store.Store, db int, key string) (v stream, err error) {
	v.Entries = [][]text{}
	err = asClient(in, db, func(c *client.Conn) error {
		info, err := c.Do(ctx, "XINFO", "STREAM", key, "FULL", "COUNT", 0)
		if info.HasErrorPrefix("ERR no such key") {
			return nil // it has just expired
		}
		v.Last = info.Field("last-generated-id").Text
		v.Added = info.Field("entries-added").Int()
		v.Deleted = info.Field("max-deleted-entry-id").Text
		for _, e := range info.Field("entries").Items {
			entry := []text{text(e.At(0).Text)}
			for _, word := range e.At(1).Items {
				entry = append(entry, text(word.Text))
			}
			v.Entries = append(v.Entries, entry)
		}
		for _, g := range info.Field("groups").Items {
			v.Groups = append(v.Groups, consumersOf(g))
		}
		return err
	})
	return v, err
}

func consumersOf(info client.Reply) consumerGroup {
	g := consumerGroup{Name: text(info.Field("name").Text), Last: info.Field("last-delivered-id").Text}
	if read := info.Field("entries-read"); !read.Null {
		n := read.Int()
		g.Read = &n
	}
	for _, c := range info.Field("consumers").Items {
		g.Names = append(g.Names, text(c.Field("name").Text))
	}
	for _, m := range info.Field("pending").Items {
		g.Pending = append(g.Pending, pending{m.At(0).Text, text(m.At(1).Text), timestamp{time.UnixMilli(m.At(2).Int())}, m.At(3).Int()})
	}
	return g
}

// putStream creates the stream at key from its JSON form.
func putStream(ctx context.Context, in *store.Store, db int, key string, value json.RawMessage, left *skipCounts) error {
	var v stream
	if err := decode(value, &v); err != nil {
		return err
	}
	if v.Entries == nil {
		return errors.New(`stream has no "entries"`)
	}
	for _, entry := range v.Entries {
		if len(entry) < 3 || len(entry)%2 == 0 {
			return errors.New("a stream entry must be [ID, name, value, ...]")
		}
	}
	return asClient(in, db, func(c *client.Conn) error {
		for _, command := range v.commands(key) {
			c.Queue(func(r client.Reply) error {
				if command[0] == "XCLAIM" && len(r.Items) == 0 {
					left.pending++
				}
				return r.Err
			}, command...)
		}
		return c.Flush(ctx)
	})
}

// commands returns the Redis commands that create the stream at key.
func (v *stream) commands(key string) (all [][]any) {
	do := func(words ...any) { all = append(all, words) }
	do("XGROUP", "CREATE", key, "", "$", "MKSTREAM") // creates the stream even if it has no entries
	do("XGROUP", "DESTROY", key, "")
	for _, entry := range v.Entries {
		words := []any{"XADD", key}
		for _, word := range entry {
			words = append(words, string(word))
		}
		do(words...)
	}
	if v.Last != "" {
		do("XSETID", key, v.Last, "ENTRIESADDED", max(v.Added, int64(len(v.Entries))), "MAXDELETEDID", cmp.Or(v.Deleted, "0-0"))
	}
	for _, g := range v.Groups {
		name := string(g.Name)
		if g.Read == nil {
			do("XGROUP", "CREATE", key, name, g.Last)
		} else {
			do("XGROUP", "CREATE", key, name, g.Last, "ENTRIESREAD", *g.Read)
		}
		for _, consumer := range g.Names {
			do("XGROUP", "CREATECONSUMER", key, name, string(consumer))
		}
		for _, m := range g.Pending {
			do("XCLAIM", key, name, string(m.Consumer), 0, m.ID, "TIME", m.Given.UnixMilli(), "RETRYCOUNT", m.Tries, "FORCE", "JUSTID")
		}
	}
	return all
}
