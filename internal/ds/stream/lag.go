package stream

import "math"

// clampCount is a number of entries, or the greatest that replies and groups have.
func clampCount(n uint64) int64 { return int64(min(n, math.MaxInt64)) }

// Unknown is a number of entries that cannot be told, as some were deleted.
const Unknown = -1

// deletedSince reports whether an entry behind an ID may be missing, but for those before the
// first one that is there.
func (s *Stream) deletedSince(id ID) bool {
	if s.length == 0 || s.state.MaxDeleted == (ID{}) || s.state.MaxDeleted.Before(id) {
		return false
	}
	first, _ := s.First()
	return !s.state.MaxDeleted.Before(first)
}

// Distance is how many entries were ever added up to an ID, or Unknown. Like Redis's, it is only
// known of the ends of a stream from which nothing was deleted.
func (s *Stream) Distance(id ID) int64 {
	first, _ := s.First()
	return s.state.Distance(id, first, int64(s.length))
}

// Distance is that of a stream that has so many entries and this first one.
func (s State) Distance(id, first ID, length int64) int64 {
	added, last := clampCount(s.Added), id.Compare(s.Last)
	switch {
	case added == 0:
		return 0
	case length == 0 && last <= 0, last == 0:
		return added
	case last > 0:
		return Unknown
	}
	switch {
	case s.MaxDeleted != ID{} && !s.MaxDeleted.Before(first):
		return Unknown
	case id.Before(first):
		return added - length
	case id == first:
		return added - length + 1
	}
	return Unknown
}

// Lag is how many entries a group has still to be given; ok is false if that is not known. It is
// negative where XGROUP was told that the group has read more than there were.
func (s *Stream) Lag(g *Group) (n int64, ok bool) {
	added, read := clampCount(s.state.Added), g.Read
	if added == 0 {
		return 0, true
	}
	if read == Unknown || s.deletedSince(g.Last) {
		if read = s.Distance(g.Last); read == Unknown {
			return 0, false
		}
	}
	return added - read, true
}

// NextEntriesRead is how many entries a group has been given with one more, or Unknown.
func (s *Stream) NextEntriesRead(before int64, id ID) int64 {
	if before != Unknown && !s.deletedSince(id) {
		return clampCount(uint64(before) + 1)
	}
	return s.Distance(id)
}
