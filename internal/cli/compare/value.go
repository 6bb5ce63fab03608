package compare

import (
	"crypto/sha256"
	"crypto/subtle"
	"slices"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/wire"
	"github.com/residedb/reside/internal/wire/client"
	"github.com/residedb/reside/persist/rdb"
)

// none is the reply of TYPE for a key that does not exist.
const none = "none"

// value summarizes a key on one server, independently of its encoding.
type value struct {
	*side
	key, kind string
	content   digest
	groups    digest // a stream's consumer groups
	deadline  time.Time
	fields    map[string]time.Time // expiration times of the hash fields that have a TTL
}

// digest is an order-independent hash of a set of elements.
type digest struct {
	sum  [16]byte
	seen map[[16]byte]bool // for deduplication; nil if elements cannot repeat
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
	if v.kind == none {
		return true
	}
	return !v.deadline.IsZero() && time.Until(v.deadline) <= d
}

// read starts fetching v from its server. It queues the commands that get the key's type and expiration time, and
// their reply handlers queue the commands that get the content.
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
	v.kind = kind.Text
	switch v.kind {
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
	default: // a module type
		v.enqueue(v.payload, "DUMP", v.key)
	}
}

// payload adds the value in a reply of DUMP. It decodes a known type, because servers encode it in different ways.
func (v *value) payload(r client.Reply) {
	const footer = 10 // version and checksum
	decoded, err := rdb.ReadPayload([]byte(r.Text))
	if err != nil {
		v.content.add(r.Text[:max(len(r.Text)-footer, 0)])
	}
	for i, piece := range decoded.Elements {
		v.content.add(strconv.Itoa(i), string(piece))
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

// elements reads the collection at v.key with HSCAN, SSCAN or ZSCAN, starting at cursor, and passes each page to
// onPage. An element that the scan returns twice counts only once in the value's digest.
func (v *value) elements(command, cursor string, onPage func([]string)) {
	if cursor == "0" {
		v.content.seen = map[[16]byte]bool{}
	}
	v.enqueue(func(r client.Reply) {
		onPage(r.At(1).Texts())
		if next := r.At(0).Text; next != "0" {
			v.elements(command, next, onPage)
		}
	}, command, v.key, cursor, "COUNT", pageSize)
}

func (v *value) members(args []string) {
	for _, m := range args {
		v.content.add(m)
	}
}

// scores adds sorted set members and their scores, which alternate in args, to the digest by which v is compared.
// It parses the scores, because server versions format them differently.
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

// stream queues the commands that read a stream's entries and consumer groups. It omits idle times and delivery
// counts, which may differ on a replica.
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

// byID pages through the results of a range command, such as XRANGE, whose items begin with a stream ID. It calls
// onItem for each item after startID. The callback command builds the request for one page. Pages overlap by one
// item, because Redis 6.0 has no exclusive ranges.
func (v *value) byID(startID string, onItem func(client.Reply), command func(startID string) []any) {
	v.enqueue(func(r client.Reply) {
		for _, item := range r.Items {
			if item.At(0).Text != startID {
				onItem(item)
			}
		}
		if len(r.Items) == pageSize {
			v.byID(r.At(pageSize-1).At(0).Text, onItem, command)
		}
	}, command(startID)...)
}
