package exchange

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/redisver"
	"github.com/residedb/reside/internal/repl/propagate"
	"github.com/residedb/reside/internal/test/oracle"
)

// content is a server's data in comparable form: the result of oracle.Contents and the metadata that it omits.
type content struct {
	keys    string
	streams string // stream metadata and consumer groups
	fields  string // hash field expiration times (Redis 7.4 and later)
}

// counts matches the stream counters that were added in Redis 7.0.
var counts = regexp.MustCompile(` (max-deleted-entry-id|entries-added|entries-read)=\S+`)

// forVersion returns the part of c that a replica of version v can store.
func (c content) forVersion(v redisver.Version) content {
	if v < propagate.Redis74 {
		c.fields = ""
	}
	if v < propagate.Redis70 {
		c.keys, c.streams = oracle.WithoutTTLs(c.keys), counts.ReplaceAllString(c.streams, "")
	}
	return c
}

func contents(t testing.TB, addr string, v redisver.Version) (all content) {
	c, err := oracle.Dial(addr, 2)
	require.NoError(t, err)
	defer c.Close()
	a := inspector{t, c}
	all.keys = oracle.Contents(t, c)
	all.streams = a.each("stream", a.stream)
	if v >= propagate.Redis74 {
		all.fields = a.each("hash", a.fields)
	}
	return all
}

type inspector struct {
	t testing.TB
	c *oracle.Client
}

func (a inspector) do(words ...string) oracle.Value {
	v, err := a.c.Do(words...)
	require.NoError(a.t, err)
	return v
}

// each returns one line for each key of the given type in databases 0 to 2. The line ends with the result of say.
func (a inspector) each(kind string, say func(key string) string) string {
	const databases = 3
	var scans [][]string
	for db := range databases {
		scans = append(scans, []string{"SELECT", strconv.Itoa(db)}, []string{"SCAN", "0", "COUNT", "100000", "TYPE", kind})
	}
	replies, err := a.c.Pipeline(scans)
	require.NoError(a.t, err)

	var all strings.Builder
	for db := range databases {
		keys := replies[2*db+1].Elems[1].Elems
		if len(keys) == 0 {
			continue
		}
		a.do("SELECT", strconv.Itoa(db))
		slices.SortFunc(keys, func(a, b oracle.Value) int { return strings.Compare(a.Text, b.Text) })
		for _, k := range keys {
			all.WriteString("\n" + strconv.Itoa(db) + " " + strconv.Quote(k.Text) + say(k.Text))
		}
	}
	return all.String()
}

// fields formats the hash fields that have a TTL, with their expiration times.
func (a inspector) fields(key string) string {
	words := []string{"HPEXPIRETIME", key, "FIELDS", ""}
	for _, f := range a.do("HKEYS", key).Elems {
		words = append(words, f.Text)
	}
	words[3] = strconv.Itoa(len(words) - 4)
	slices.Sort(words[4:])
	var all strings.Builder
	for i, at := range a.do(words...).Elems {
		if at.Text != "-1" {
			all.WriteString(" " + strconv.Quote(words[4+i]) + " at " + at.Text)
		}
	}
	return all.String()
}

// stream formats a stream's metadata, groups, consumers and pending entries.
func (a inspector) stream(key string) string {
	var all strings.Builder
	all.WriteString(formatFields(a.do("XINFO", "STREAM", key), "length", "last-generated-id", "max-deleted-entry-id", "entries-added", "groups"))
	for _, g := range a.do("XINFO", "GROUPS", key).Elems {
		all.WriteString(formatFields(g, "name", "last-delivered-id", "entries-read", "pending", "consumers"))
		name := g.Elems[1].Text
		for _, one := range a.do("XINFO", "CONSUMERS", key, name).Elems {
			all.WriteString(formatFields(one, "name", "pending"))
		}
		for _, p := range a.do("XPENDING", key, name, "-", "+", "1000").Elems {
			all.WriteString(" " + p.Elems[0].Text + p.Elems[1].Text + " " + p.Elems[3].String())
		}
	}
	return all.String()
}

// formatFields formats the named fields of the map reply v, sorted by name.
func formatFields(v oracle.Value, names ...string) string {
	all := map[string]string{}
	for i := 0; i+1 < len(v.Elems); i += 2 {
		if slices.Contains(names, v.Elems[i].Text) {
			all[v.Elems[i].Text] = v.Elems[i+1].String()
		}
	}
	var s strings.Builder
	for _, name := range slices.Sorted(maps.Keys(all)) {
		s.WriteString(" " + name + "=" + all[name])
	}
	return s.String()
}
