package propagate_test

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/repl/propagate"
	"github.com/residedb/reside/internal/test/oracle"
)

// content is that of oracle.Contents, and what else there is to be seen.
type content struct {
	keys    string
	streams string // what they remember, and their groups
	fields  string // and their deadlines, from 7.4 on
}

// counts are what streams remember from 7.0 on.
var counts = regexp.MustCompile(` (max-deleted-entry-id|entries-added|entries-read)=\S+`)

// forVersion is what a replica of a version can have of it.
func (c content) forVersion(v propagate.Version) content {
	if v < propagate.Redis74 {
		c.fields = ""
	}
	if v < propagate.Redis70 {
		c.keys, c.streams = oracle.WithoutTTLs(c.keys), counts.ReplaceAllString(c.streams, "")
	}
	return c
}

func contents(t testing.TB, addr string, v propagate.Version) (all content) {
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

// each is what is to be said of the keys of a type, in the databases that tests use.
func (a inspector) each(kind string, say func(key string) string) string {
	var all strings.Builder
	for db := range 3 {
		a.do("SELECT", strconv.Itoa(db))
		keys := a.do("SCAN", "0", "COUNT", "100000", "TYPE", kind).Elems[1].Elems
		slices.SortFunc(keys, func(a, b oracle.Value) int { return strings.Compare(a.Text, b.Text) })
		for _, k := range keys {
			all.WriteString("\n" + strconv.Itoa(db) + " " + strconv.Quote(k.Text) + say(k.Text))
		}
	}
	return all.String()
}

// fields are those of a hash that have deadlines.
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

// stream is all of one but its entries.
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

// formatFields of the values of a map.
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
