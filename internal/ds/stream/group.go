package stream

import (
	"slices"
	"sort"
	"strings"
	"sync/atomic"
	"unsafe"

	"github.com/residedb/reside/internal/ds/btreeref"
)

// Group is consumers who share the entries of a stream out. Only the methods of its Stream
// change it.
type Group struct {
	Name string
	Last ID    // of the last entry that was delivered
	Read int64 // entries that were, -1 if that is not known

	pending   pendings
	consumers []*Consumer // in the order in which they came, nil for those that are gone
	names     map[string]int32
}

// Consumer is one of a group.
type Consumer struct {
	Name   string
	Seen   int64 // when it last asked for something, in unix ms
	Active int64 // when it last got something, -1 for never

	at      int32 // in the group's list
	waiting int   // entries that are pending for it
	ids     atomic.Pointer[btreeref.Ref[ID]]
}

// add and drop change what is pending for the consumer.
func (c *Consumer) add(id ID) {
	c.waiting++
	if ids := c.ids.Load(); ids != nil {
		btreeref.Get(*ids).ReplaceOrInsert(id)
	}
}

func (c *Consumer) drop(id ID) {
	if c.waiting--; c.waiting == 0 {
		c.ids.Store(nil)
	}
	if ids := c.ids.Load(); ids != nil {
		btreeref.Get(*ids).Delete(id)
	}
}

// idsOf are the IDs of what is pending for a consumer. They are sorted out when somebody asks for
// them, which may be several readers at once, and kept until none is left: who takes new
// entries and acknowledges them needs no list.
func (g *Group) idsOf(c *Consumer) btreeref.Ref[ID] {
	if ids := c.ids.Load(); ids != nil {
		return *ids
	}
	ids := treeOf(ID.Before)
	if c.waiting == 0 {
		return ids
	}
	g.pending.each(ID{}, func(p Pending) bool {
		if p.consumer == c.at {
			btreeref.Get(ids).ReplaceOrInsert(p.ID)
		}
		return true
	})
	c.ids.Store(&ids)
	return ids
}

// Pending is an entry that was delivered and not acknowledged.
type Pending struct {
	ID       ID
	Time     int64 // of the last delivery, in unix ms
	Count    int64 // of deliveries
	consumer int32
}

const (
	groupSize    = int64(unsafe.Sizeof(Group{})) + 200
	consumerSize = int64(unsafe.Sizeof(Consumer{})) + 100
	pendingSize  = int64(unsafe.Sizeof(Pending{})+Size) * 3 / 2
)

func newGroup(name string) *Group {
	return &Group{Name: name, names: map[string]int32{}, pending: newPendings()}
}

func (g *Group) clone() *Group {
	c := *g
	c.pending = g.pending.clone()
	c.names = make(map[string]int32, len(g.names))
	c.consumers = make([]*Consumer, len(g.consumers))
	for i, m := range g.consumers {
		if m != nil {
			c.consumers[i] = &Consumer{Name: m.Name, Seen: m.Seen, Active: m.Active, at: m.at, waiting: m.waiting}
			c.names[m.Name] = m.at
		}
	}
	return &c
}

func (s *Stream) findGroup(name []byte) (at int, ok bool) {
	at = sort.Search(len(s.groups), func(i int) bool { return s.groups[i].Name >= string(name) })
	return at, at < len(s.groups) && s.groups[at].Name == string(name)
}

// Group is that of a name, nil if there is none.
func (s *Stream) Group(name []byte) *Group {
	if at, ok := s.findGroup(name); ok {
		return s.groups[at]
	}
	return nil
}

// Groups are all groups in the order of their names. The list is borrowed.
func (s *Stream) Groups() []*Group { return s.groups }

// SetGroup says how far a group is, which is made if it is not there.
func (s *Stream) SetGroup(name []byte, last ID, read int64) *Group {
	at, ok := s.findGroup(name)
	if !ok {
		s.groups = slices.Insert(s.groups, at, newGroup(string(name)))
		s.count(1, groupSize+int64(len(name)))
	}
	g := s.groups[at]
	g.Last, g.Read = last, read
	return g
}

// count counts pieces of groups, and their bytes.
func (s *Stream) count(pieces int, bytes int64) {
	s.inside += pieces
	s.bytes += bytes
}

// DropGroup deletes a group with all that is in it, and reports whether it was there.
func (s *Stream) DropGroup(name []byte) bool {
	at, ok := s.findGroup(name)
	if !ok {
		return false
	}
	for _, c := range s.groups[at].Consumers() {
		s.DropConsumer(s.groups[at], c)
	}
	s.groups = slices.Delete(s.groups, at, at+1)
	s.count(-1, -groupSize-int64(len(name)))
	return true
}

// Consumer is that of a name, nil if there is none.
func (g *Group) Consumer(name []byte) *Consumer {
	if at, ok := g.names[string(name)]; ok {
		return g.consumers[at]
	}
	return nil
}

// Consumers are all consumers in the order of their names.
func (g *Group) Consumers() []*Consumer {
	all := make([]*Consumer, 0, len(g.names))
	for _, c := range g.consumers {
		if c != nil {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(a, b *Consumer) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// Size is how many consumers there are.
func (g *Group) Size() int { return len(g.names) }

// AddConsumer adds a consumer, whose name is new.
func (s *Stream) AddConsumer(g *Group, name []byte, seen, active int64) *Consumer {
	c := &Consumer{Name: string(name), Seen: seen, Active: active}
	at := slices.Index(g.consumers, nil)
	if len(g.names) == len(g.consumers) {
		at = len(g.consumers)
		g.consumers = append(g.consumers, nil)
	}
	c.at = int32(at)
	g.consumers[at], g.names[c.Name] = c, c.at
	s.count(1, consumerSize+int64(len(name)))
	return c
}

// DropConsumer deletes a consumer, and with it what is pending for it.
func (s *Stream) DropConsumer(g *Group, c *Consumer) {
	btreeref.Get(g.idsOf(c)).Ascend(func(id ID) bool {
		g.pending.delete(id)
		return true
	})
	s.count(-c.waiting-1, -int64(c.waiting)*pendingSize-consumerSize-int64(len(c.Name)))
	g.consumers[c.at] = nil
	delete(g.names, c.Name)
}

// Pending is how many entries were delivered and not acknowledged.
func (g *Group) Pending() int { return g.pending.n }

// Pending is how many of them are the consumer's.
func (c *Consumer) Pending() int { return c.waiting }

// Find is what is pending of an entry; ok is false for nothing.
func (g *Group) Find(id ID) (p Pending, ok bool) { return g.pending.get(id) }

// Of is the consumer for whom something is pending.
func (g *Group) Of(p Pending) *Consumer { return g.consumers[p.consumer] }

// Each calls fn with what is pending, from an ID on, until it returns false.
func (g *Group) Each(from ID, fn func(p Pending) bool) { g.pending.each(from, fn) }

// Edges are the first and the last entry that are pending, if there is one.
func (g *Group) Edges() (first, last ID) { return g.pending.edges() }

// EachOf is Each for what is pending for a consumer.
func (g *Group) EachOf(c *Consumer, from ID, fn func(p Pending) bool) {
	btreeref.Get(g.idsOf(c)).AscendGreaterOrEqual(from, func(id ID) bool {
		p, _ := g.Find(id)
		return fn(p)
	})
}

// Deliver makes an entry pending for a consumer, whoever had it before.
func (s *Stream) Deliver(g *Group, c *Consumer, p Pending) {
	p.consumer = c.at
	old, had := g.pending.put(p)
	switch {
	case !had:
		s.count(1, pendingSize)
	case old.consumer == c.at:
		return
	default:
		g.consumers[old.consumer].drop(p.ID)
	}
	c.add(p.ID)
}

// Acknowledge ends that an entry is pending, and reports whether it was.
func (s *Stream) Acknowledge(g *Group, id ID) bool {
	p, ok := g.pending.delete(id)
	if ok {
		g.consumers[p.consumer].drop(id)
		s.count(-1, -pendingSize)
	}
	return ok
}
