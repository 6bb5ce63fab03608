package stream

import (
	"cmp"
	"maps"
	"slices"
	"sort"
	"strings"
	"unsafe"

	"github.com/residedb/reside/internal/ds/btreeref"
)

// Group is a consumer group. It must be modified only through the methods of its Stream.
type Group struct {
	Name string
	Last ID    // ID of the last delivered entry
	Read int64 // number of entries delivered (entries-read), or -1 if unknown

	pending   pendingList
	consumers []*Consumer // indexed by Consumer.at; nil at the indexes in free
	free      []int32
	names     map[string]int32 // indexes of consumers

	consumerBytes int64 // heap memory of all consumers

	released int                    // number of pending entries without an owner
	releases int64                  // number of calls of Release
	byTime   btreeref.Ref[timeItem] // nil until IndexByTime is called
}

// Consumer is a member of a consumer group.
type Consumer struct {
	Name   string
	Seen   int64 // time of the last attempted interaction, in Unix milliseconds
	Active int64 // time of the last successful read or claim, or -1 if there was none
	// Polled, unless it is 0, is the time of a later attempt than Seen that changed nothing. Like the access time of
	// a key, it is neither logged nor serialized.
	Polled int64

	at      int32       // index in Group.consumers
	pending int         // number of pending entries
	runs    pendingList // index of the pending entries; see pending_index.go
}

// Pending is an item of a pending entries list (PEL): an entry that was delivered but not yet acknowledged.
type Pending struct {
	ID       ID
	Time     int64 // time of the last delivery, in Unix milliseconds; see Delivered
	Count    int64 // number of deliveries
	consumer int32
}

// Heap bytes, for accounting.
const (
	groupSize    = (int64(unsafe.Sizeof(Group{})) + 15) &^ 15
	consumerSize = (int64(unsafe.Sizeof(Consumer{})) + 15) &^ 15
	namesSize    = 32 * pointerSize // a map of up to 8 names
	nameSlotSize = 5 * pointerSize  // a name in a larger map, on average
)

func nameSize(name string) int64 { return int64(len(name)+7) &^ 7 }

// LastSeen returns the time of the consumer's last attempt to read or claim, in Unix milliseconds.
func (c *Consumer) LastSeen() int64 { return cmp.Or(c.Polled, c.Seen) }

func (c *Consumer) bytes() int64 { return consumerSize + nameSize(c.Name) + c.runs.bytes }

// Bytes returns the heap memory of the group. O(1).
func (g *Group) Bytes() int64 {
	n := groupSize + nameSize(g.Name) + g.pending.bytes + g.consumerBytes
	if slots := int64(len(g.consumers)); slots > 0 { // a map does not shrink
		n += max(namesSize, slots*nameSlotSize) + pointerSize*int64(cap(g.consumers)) + 4*int64(cap(g.free))
	}
	if btreeref.Get(g.byTime) != nil {
		n += treeSize + timeItemSize*int64(g.pending.count)
	}
	return n
}

// pieces returns the number of records (see Piece) that the group occupies in the serialized stream.
func (g *Group) pieces() int { return 1 + g.Size() + g.Pending() }

// count adds the memory and serialized record count of group g to the stream's totals, or subtracts them if sign is
// -1. A method that changes a group calls it with -1 before the change and with 1 afterwards.
func (s *Stream) count(g *Group, sign int) {
	s.otherPieces += sign * g.pieces()
	s.bytes += int64(sign) * g.Bytes()
}

func (g *Group) clone() *Group {
	c := *g
	c.pending = g.pending.clone()
	if t := btreeref.Get(g.byTime); t != nil {
		c.byTime = btreeref.To(t.Clone())
	}
	c.names = maps.Clone(g.names)
	c.free = append(make([]int32, 0, cap(g.free)), g.free...)
	c.consumers = make([]*Consumer, len(g.consumers), cap(g.consumers))
	for i, m := range g.consumers {
		if m != nil {
			copied := *m
			copied.runs = m.runs.clone()
			c.consumers[i] = &copied
		}
	}
	return &c
}

func (s *Stream) findGroup(name []byte) (at int, ok bool) {
	at = sort.Search(len(s.groups), func(i int) bool { return s.groups[i].Name >= string(name) })
	return at, at < len(s.groups) && s.groups[at].Name == string(name)
}

// Group returns the consumer group with the given name, or nil.
func (s *Stream) Group(name []byte) *Group {
	if at, ok := s.findGroup(name); ok {
		return s.groups[at]
	}
	return nil
}

// Groups returns all consumer groups, sorted by name. The caller must not modify or retain the slice.
func (s *Stream) Groups() []*Group { return s.groups }

// SetGroup sets the last delivered ID and the entries-read counter of the named group, creating the group if
// necessary. It returns the group.
func (s *Stream) SetGroup(name []byte, last ID, read int64) *Group {
	g := s.Group(name)
	if g == nil {
		g = &Group{Name: string(name)}
		s.AddGroup(g)
	}
	g.Last = last
	g.Read = read
	return g
}

// AddGroup adds the existing group g to the stream, for example to undo DropGroup. The group's name must not be in
// use.
func (s *Stream) AddGroup(g *Group) {
	at, _ := s.findGroup([]byte(g.Name))
	s.groups = slices.Insert(s.groups, at, g)
	s.count(g, 1)
}

// DropGroup removes the named consumer group from the stream and reports whether it existed. The Group value is not
// modified, so AddGroup can restore it.
func (s *Stream) DropGroup(name []byte) bool {
	at, ok := s.findGroup(name)
	if !ok {
		return false
	}
	s.count(s.groups[at], -1)
	s.groups = slices.Delete(s.groups, at, at+1)
	if len(s.groups) == 0 {
		s.groups = nil
	}
	return true
}

// Consumer returns the consumer with the given name, or nil.
func (g *Group) Consumer(name []byte) *Consumer {
	if at, ok := g.names[string(name)]; ok {
		return g.consumers[at]
	}
	return nil
}

// Consumers returns all consumers, sorted by name.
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

// Size returns the number of consumers.
func (g *Group) Size() int { return len(g.names) }

// AddConsumer adds a consumer to g and returns it. The name must not be in use.
func (s *Stream) AddConsumer(g *Group, name []byte, seen, active int64) *Consumer {
	s.count(g, -1)
	c := &Consumer{Name: string(name), Seen: seen, Active: active, runs: pendingList{idsOnly: true}}
	if n := len(g.free); n > 0 {
		c.at, g.free = g.free[n-1], g.free[:n-1]
	} else {
		c.at = int32(len(g.consumers))
		g.consumers = append(g.consumers, nil)
	}
	if g.names == nil {
		g.names = map[string]int32{}
	}
	g.consumers[c.at] = c
	g.names[c.Name] = c.at
	g.consumerBytes += c.bytes()
	s.count(g, 1)
	return c
}

// DropConsumer deletes a consumer and its pending entries. O(log n) for each of them.
func (s *Stream) DropConsumer(g *Group, c *Consumer) {
	s.count(g, -1)
	g.eachRun(c, ID{}, func(r *run) bool {
		for i := len(r.ids) - 1; i >= 0; i-- { // backward, because a deletion moves the later entries
			if r.deliveries[i].consumer == c.at {
				g.unindexTime(r.at(i))
				g.pending.delete(r.ids[i])
			}
		}
		return true
	})
	g.consumerBytes -= c.bytes()
	g.consumers[c.at] = nil
	g.free = append(g.free, c.at)
	delete(g.names, c.Name)
	if len(g.names) == 0 {
		g.consumers = nil
		g.free = nil
		g.names = nil
	}
	s.count(g, 1)
}

// Pending returns the number of entries that were delivered to the group but not yet acknowledged.
func (g *Group) Pending() int { return g.pending.count }

// Pending returns the number of entries that were delivered to the consumer but not yet acknowledged.
func (c *Consumer) Pending() int { return c.pending }

// Find returns the pending entry with the given ID. ok is false if the entry is not pending.
func (g *Group) Find(id ID) (p Pending, ok bool) { return g.pending.get(id) }

// Owner returns the consumer that owns the pending entry p, or nil if the entry is released.
func (g *Group) Owner(p Pending) *Consumer {
	if p.Released() {
		return nil
	}
	return g.consumers[p.consumer]
}

// OwnerName returns the name of the consumer that owns the pending entry p, or "" if the entry is released.
func (g *Group) OwnerName(p Pending) string {
	if p.Released() {
		return ""
	}
	return g.Owner(p).Name
}

// Owns reports whether the named consumer owns the pending entry p.
func (g *Group) Owns(consumer []byte, p Pending) bool {
	return !p.Released() && g.Owner(p).Name == string(consumer)
}

// Each calls fn, in order, with the group's pending entries, starting at the given ID (inclusive). It stops when fn
// returns false.
func (g *Group) Each(from ID, fn func(p Pending) bool) { g.pending.each(from, fn) }

// PendingRange returns the smallest and the greatest pending ID, or zero IDs if no entry is pending.
func (g *Group) PendingRange() (first, last ID) { return g.pending.edges() }

// EachOf calls fn, in order, with the pending entries of consumer c, starting at the given ID (inclusive). It stops
// when fn returns false.
func (g *Group) EachOf(c *Consumer, from ID, fn func(p Pending) bool) {
	g.eachRun(c, from, func(r *run) bool {
		for i, d := range r.deliveries {
			if d.consumer == c.at && !r.ids[i].Before(from) && !fn(r.at(i)) {
				return false
			}
		}
		return true
	})
}

// Deliver records p as pending for consumer c. If another consumer owns the entry, ownership moves to c. A nil c
// restores p, an entry that was released.
func (s *Stream) Deliver(g *Group, c *Consumer, p Pending) {
	s.count(g, -1)
	p.consumer = noOwner
	if c != nil {
		p.consumer = c.at
	}
	in, old, had := g.pending.put(p, g.indexSplit)
	if had {
		g.unindexTime(old)
	}
	g.indexTime(p)
	if !had || old.consumer != p.consumer {
		if had {
			g.unassign(old, in)
		}
		g.assign(p, in)
	}
	s.count(g, 1)
}

// Acknowledge removes a pending entry, and reports whether it was pending.
func (s *Stream) Acknowledge(g *Group, id ID) bool {
	s.count(g, -1)
	in, p, ok := g.pending.delete(id)
	if ok {
		g.unindexTime(p)
		g.unassign(p, in)
	}
	s.count(g, 1)
	return ok
}
