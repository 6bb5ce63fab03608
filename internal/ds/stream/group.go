package stream

import (
	"maps"
	"slices"
	"sort"
	"strings"
	"unsafe"
)

// Group is consumers who share the entries of a stream out. Only the methods of its Stream
// change it.
type Group struct {
	Name string
	Last ID    // of the last entry that was delivered
	Read int64 // entries that were, -1 if that is not known

	pending   pendingList
	consumers []*Consumer // indexed by Consumer.at; nil at the indexes in free
	free      []int32
	names     map[string]int32 // indexes of consumers

	consumerBytes int64 // heap memory of all consumers
}

// Consumer is one of a group.
type Consumer struct {
	Name   string
	Seen   int64 // when it last asked for something, in unix ms
	Active int64 // when it last got something, -1 for never

	at  int32       // in the group's list
	ids pendingList // of the entries that are pending for it
}

// Pending is an entry that was delivered and not acknowledged.
type Pending struct {
	ID       ID
	Time     int64 // of the last delivery, in unix ms
	Count    int64 // of deliveries
	consumer int32
}

// Heap bytes, for accounting.
const (
	groupSize    = (int64(unsafe.Sizeof(Group{})) + 15) &^ 15
	consumerSize = (int64(unsafe.Sizeof(Consumer{})) + 15) &^ 15
	namesSize    = 256 // a map of up to 8 names
	nameSlotSize = 40  // a name in a larger map, on average
)

func nameSize(name string) int64 { return int64(len(name)+7) &^ 7 }

func (c *Consumer) bytes() int64 { return consumerSize + nameSize(c.Name) + c.ids.bytes }

// Bytes returns the heap memory of the group. O(1).
func (g *Group) Bytes() int64 {
	n := groupSize + nameSize(g.Name) + g.pending.bytes + g.consumerBytes
	if slots := int64(len(g.consumers)); slots > 0 { // a map does not shrink
		n += max(namesSize, slots*nameSlotSize) + 8*int64(cap(g.consumers)) + 4*int64(cap(g.free))
	}
	return n
}

// pieces returns the number of pieces that the group is taken apart into.
func (g *Group) pieces() int { return 1 + g.Size() + g.Pending() }

// count adds a group to the stream's totals, or subtracts it if sign is -1. A method that changes a group
// subtracts it before the change and adds it afterwards.
func (s *Stream) count(g *Group, sign int) {
	s.otherPieces += sign * g.pieces()
	s.bytes += int64(sign) * g.Bytes()
}

func (g *Group) clone() *Group {
	c := *g
	c.pending = g.pending.clone()
	c.names = maps.Clone(g.names)
	c.free = append(make([]int32, 0, cap(g.free)), g.free...)
	c.consumers = make([]*Consumer, len(g.consumers), cap(g.consumers))
	for i, m := range g.consumers {
		if m != nil {
			c.consumers[i] = &Consumer{Name: m.Name, Seen: m.Seen, Active: m.Active, at: m.at, ids: m.ids.clone()}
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
	g := s.Group(name)
	if g == nil {
		g = &Group{Name: string(name)}
		s.AddGroup(g)
	}
	g.Last, g.Read = last, read
	return g
}

// AddGroup adds a group whose name is not in use, such as one that was dropped.
func (s *Stream) AddGroup(g *Group) {
	at, _ := s.findGroup([]byte(g.Name))
	s.groups = slices.Insert(s.groups, at, g)
	s.count(g, 1)
}

// DropGroup removes a group, which it leaves intact, and reports whether the group existed.
func (s *Stream) DropGroup(name []byte) bool {
	at, ok := s.findGroup(name)
	if !ok {
		return false
	}
	s.count(s.groups[at], -1)
	if s.groups = slices.Delete(s.groups, at, at+1); len(s.groups) == 0 {
		s.groups = nil
	}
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
	s.count(g, -1)
	c := &Consumer{Name: string(name), Seen: seen, Active: active, ids: pendingList{idsOnly: true}}
	if n := len(g.free); n > 0 {
		c.at, g.free = g.free[n-1], g.free[:n-1]
	} else {
		c.at, g.consumers = int32(len(g.consumers)), append(g.consumers, nil)
	}
	if g.names == nil {
		g.names = map[string]int32{}
	}
	g.consumers[c.at], g.names[c.Name] = c, c.at
	g.consumerBytes += c.bytes()
	s.count(g, 1)
	return c
}

// DropConsumer deletes a consumer and its pending entries. O(log n) for each of them.
func (s *Stream) DropConsumer(g *Group, c *Consumer) {
	s.count(g, -1)
	c.ids.each(ID{}, func(p Pending) bool {
		g.pending.delete(p.ID)
		return true
	})
	g.consumerBytes -= c.bytes()
	g.consumers[c.at], g.free = nil, append(g.free, c.at)
	if delete(g.names, c.Name); len(g.names) == 0 {
		g.consumers, g.free, g.names = nil, nil, nil
	}
	s.count(g, 1)
}

// Pending is how many entries were delivered and not acknowledged.
func (g *Group) Pending() int { return g.pending.n }

// Pending is how many of them are the consumer's.
func (c *Consumer) Pending() int { return c.ids.n }

// Find is what is pending of an entry; ok is false for nothing.
func (g *Group) Find(id ID) (p Pending, ok bool) { return g.pending.get(id) }

// Owner is the consumer for whom something is pending.
func (g *Group) Owner(p Pending) *Consumer { return g.consumers[p.consumer] }

// Each calls fn with what is pending, from an ID on, until it returns false.
func (g *Group) Each(from ID, fn func(p Pending) bool) { g.pending.each(from, fn) }

// PendingRange are the first and the last entry that are pending, if there is one.
func (g *Group) PendingRange() (first, last ID) { return g.pending.edges() }

// EachOf is Each for what is pending for a consumer.
func (g *Group) EachOf(c *Consumer, from ID, fn func(p Pending) bool) {
	c.ids.each(from, func(p Pending) bool {
		p, _ = g.Find(p.ID)
		return fn(p)
	})
}

// Deliver makes an entry pending for a consumer, and takes it from the consumer that had it.
func (s *Stream) Deliver(g *Group, c *Consumer, p Pending) {
	s.count(g, -1)
	p.consumer = c.at
	if old, had := g.pending.put(p); !had || old.consumer != c.at {
		if had {
			g.unassign(old)
		}
		g.consumerBytes -= c.ids.bytes
		c.ids.put(p)
		g.consumerBytes += c.ids.bytes
	}
	s.count(g, 1)
}

// unassign removes an entry from the set of its consumer.
func (g *Group) unassign(p Pending) {
	ids := &g.Owner(p).ids
	g.consumerBytes -= ids.bytes
	ids.delete(p.ID)
	g.consumerBytes += ids.bytes
}

// Acknowledge removes a pending entry, and reports whether it was pending.
func (s *Stream) Acknowledge(g *Group, id ID) bool {
	s.count(g, -1)
	p, ok := g.pending.delete(id)
	if ok {
		g.unassign(p)
	}
	s.count(g, 1)
	return ok
}
