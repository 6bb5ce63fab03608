package disk

import (
	"encoding/binary"
	"math"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// Flags of an encoded update.
const (
	flagReset = 1 << iota
	flagSnapshot
)

func appendUpdate(b []byte, u *Update) []byte {
	var flags uint64
	if u.Reset {
		flags |= flagReset
	}
	if u.Snapshot != nil {
		flags |= flagSnapshot
	}
	b = appendNumbers(b, uint64(u.Shard), flags)
	if u.Reset {
		b = appendNumbers(b, u.Member, u.Epoch)
	}
	if u.Snapshot != nil {
		b = appendString(appendMessage(b, u.Snapshot.Meta), u.Snapshot.File)
	}
	b = appendNumbers(b, u.State.Term, u.State.Vote, u.State.Commit, uint64(len(u.Entries)))
	for _, e := range u.Entries {
		b = appendMessage(b, e)
	}
	return b
}

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func appendString(b []byte, s string) []byte {
	return append(appendNumbers(b, uint64(len(s))), s...)
}

func appendMessage(b []byte, m proto.Message) []byte {
	b = appendNumbers(b, uint64(proto.Size(m)))
	b, _ = proto.MarshalOptions{}.MarshalAppend(b, m) // never fails, as Raft's types have no strings or required fields
	return b
}

// decodeBatch returns the updates encoded in b. They do not alias b.
func decodeBatch(b []byte) (updates []Update, ok bool) {
	d := decoder{rest: b}
	for len(d.rest) > 0 {
		updates = append(updates, d.update())
	}
	return updates, !d.failed
}

// A decoder reads fields from a buffer. After a failure it returns zero values.
type decoder struct {
	rest   []byte
	failed bool
}

// check makes the decoder fail unless ok is true. It returns ok.
func (d *decoder) check(ok bool) bool {
	if !ok {
		d.rest = nil
		d.failed = true
	}
	return ok
}

func (d *decoder) number() uint64 {
	v, n := binary.Uvarint(d.rest)
	if d.check(n > 0) {
		d.rest = d.rest[n:]
	}
	return v
}

func (d *decoder) bytes() (b []byte) {
	if n := d.number(); d.check(n <= uint64(len(d.rest))) {
		b, d.rest = d.rest[:n], d.rest[n:]
	}
	return b
}

func (d *decoder) message(m proto.Message) {
	// Raft panics at a configuration with unknown fields, because it differs from the one that Raft derives from it.
	err := proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(d.bytes(), m)
	d.check(err == nil)
}

func (d *decoder) update() Update {
	shard := int64(d.number())
	flags := d.number()
	d.check(shard >= math.MinInt && shard <= math.MaxInt && flags <= flagReset|flagSnapshot)
	u := Update{Shard: int(shard), Reset: flags&flagReset != 0}
	if u.Reset {
		u.Member = d.number()
		u.Epoch = d.number()
	}
	if flags&flagSnapshot != 0 {
		u.Snapshot = &Snapshot{Meta: new(pb.SnapshotMetadata)}
		d.message(u.Snapshot.Meta)
		u.Snapshot.File = string(d.bytes())
		d.check(u.Snapshot.File == "" || isSnapshot(u.Snapshot.File))
	}
	u.State = State{Term: d.number(), Vote: d.number(), Commit: d.number()}

	count := d.number()
	for i := uint64(0); i < count && !d.failed; i++ {
		e := new(pb.Entry)
		d.message(e)
		u.Entries = append(u.Entries, e)
		d.check(e.GetIndex() == u.Entries[0].GetIndex()+i)
	}
	return u
}
