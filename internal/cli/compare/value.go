package compare

import (
	"crypto/sha256"
	"crypto/subtle"
	"slices"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/wire"
	"github.com/residedb/reside/internal/wire/client"
)

// none is the type of a key that is not there.
const none = "none"

// value is what a side has of a key, whatever its encoding is.
type value struct {
	*side
	key, kind string
	content   digest
	groups    digest // of a stream
	deadline  time.Time
	fields    map[string]time.Time // that have a deadline
}

// digest is the same for the same elements in any order.
type digest struct {
	sum  [16]byte
	seen map[[16]byte]bool // nil if no element comes twice
}

func (d *digest) add(parts ...string) {
	var text wire.Writer
	for _, p := range parts {
		text.BulkString(p)
	}
	hash := sha256.Sum256(text.Buf)
	if short := [16]byte(hash[:]); d.seen[short] {
		return
	} else if d.seen != nil {
		d.seen[short] = true
	}
	subtle.XORBytes(d.sum[:], d.sum[:], hash[:])
}

func (v *value) expiresWithin(d time.Duration) bool {
	return v.kind == none || !v.deadline.IsZero() && time.Until(v.deadline) <= d
}

// read queues the first commands, whose replies queue the others.
func (v *value) read() {
	v.enqueue(v.readContent, "TYPE", v.key)
	command := "PTTL"
	if v.hasExpireTime {
		command = "PEXPIRETIME"
	}
	v.enqueue(func(r client.Reply) {
		if n := r.Int(); n >= 0 && v.hasExpireTime {
			v.deadline = time.UnixMilli(n)
		} else if n >= 0 {
			v.deadline = time.UnixMilli(time.Now().UnixMilli() + n)
		}
	}, command, v.key)
}

func (v *value) readContent(kind client.Reply) {
	switch v.kind = kind.Text; v.kind {
	case none:
	case "string":
		v.enqueue(func(r client.Reply) { v.content.add(r.Text) }, "GET", v.key)
	case "list":
		v.list(0)
	case "set":
		v.elements("SSCAN", "0", v.members)
	case "hash":
		v.elements("HSCAN", "0", v.pairs)
	case "zset":
		v.elements("ZSCAN", "0", v.scores)
	case "stream":
		v.stream()
	default: // of a module
		const footer = 10 // version and checksum
		v.enqueue(func(r client.Reply) { v.content.add(r.Text[:max(len(r.Text)-footer, 0)]) }, "DUMP", v.key)
	}
}

func (v *value) list(from int) {
	v.enqueue(func(r client.Reply) {
		v.content.add(append(r.Texts(), strconv.Itoa(from))...)
		if len(r.Items) == pageSize {
			v.list(from + pageSize)
		}
	}, "LRANGE", v.key, from, from+pageSize-1)
}

// elements scans a collection, which may repeat some.
func (v *value) elements(command, cursor string, take func([]string)) {
	if cursor == "0" {
		v.content.seen = map[[16]byte]bool{}
	}
	v.enqueue(func(r client.Reply) {
		take(r.At(1).Texts())
		if next := r.At(0).Text; next != "0" {
			v.elements(command, next, take)
		}
	}, command, v.key, cursor, "COUNT", pageSize)
}

func (v *value) members(args []string) {
	for _, m := range args {
		v.content.add(m)
	}
}

// scores takes them as numbers, which versions spell differently.
func (v *value) scores(args []string) {
	for ; len(args) > 1; args = args[2:] {
		score, _ := strconv.ParseFloat(args[1], 64)
		if score == 0 {
			score = 0 // some encodings keep the sign of -0
		}
		v.content.add(args[0], strconv.FormatFloat(score, 'x', -1, 64))
	}
}

func (v *value) pairs(args []string) {
	command := []any{"HPEXPIRETIME", v.key, "FIELDS", len(args) / 2}
	for pair := range slices.Chunk(args, 2) {
		v.content.add(pair...)
		command = append(command, pair[0])
	}
	if !v.hasFieldTTL || len(args) == 0 {
		return
	}
	if v.fields == nil {
		v.fields = map[string]time.Time{}
	}
	v.enqueue(func(r client.Reply) {
		for i := range len(args) / 2 {
			if at := r.At(i).Int(); at > 0 {
				v.fields[args[2*i]] = time.UnixMilli(at)
			}
		}
	}, command...)
}

// stream leaves out what replicas need not have alike: idle times, and counts of deliveries.
func (v *value) stream() {
	v.byID("-", func(e client.Reply) { v.content.add(append(e.At(1).Texts(), e.At(0).Text)...) },
		func(from string) []any { return []any{"XRANGE", v.key, from, "+", "COUNT", pageSize} })
	v.enqueue(func(r client.Reply) { v.groups.add(r.Field("last-generated-id").Text) }, "XINFO", "STREAM", v.key)
	v.enqueue(func(r client.Reply) {
		for _, g := range r.Items {
			name := g.Field("name").Text
			v.groups.add(name, g.Field("last-delivered-id").Text)
			v.byID("-", func(m client.Reply) { v.groups.add(name, m.At(0).Text, m.At(1).Text) },
				func(from string) []any { return []any{"XPENDING", v.key, name, from, "+", pageSize} })
		}
	}, "XINFO", "GROUPS", v.key)
}

// byID reads items that begin with an ID. Pages overlap by one, as Redis 6.0 has no open ranges.
func (v *value) byID(from string, take func(client.Reply), command func(from string) []any) {
	v.enqueue(func(r client.Reply) {
		for _, item := range r.Items {
			if item.At(0).Text != from {
				take(item)
			}
		}
		if len(r.Items) == pageSize {
			v.byID(r.At(pageSize-1).At(0).Text, take, command)
		}
	}, command(from)...)
}
