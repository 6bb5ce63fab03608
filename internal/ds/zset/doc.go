// Package zset implements the Redis sorted set type. A small set is a sorted slice of scores and a packed sequence
// of members. A large set is a hash table plus an order-statistic B+tree, which takes the place of Redis's skip list.
// Rank queries are O(log n).
//
// # The large encoding
//
// Members are stored in a pointer-free dict, with their scores as meta bytes. The tree holds the same entries in
// order, as scores and names. A name is the member itself if that has at most 16 bytes. Otherwise it is a 12-byte
// prefix and a reference to the dict's block:
//
//	dict     key's hash ▸ | length | score | member |
//	                        ▲
//	name     | 12 bytes | ref |   or   | up to 16 bytes |
//
//	leaf     | n cap | score score ... | name name ... | size size ... |   15 to 60 entries
//	              ▲      ▲ smallest entry of each child
//	branch   | n cap | scores | names | sizes | counts: entries below each child |
//	         | children                                            up to 61 of them |
//
// The tree is a counted B+tree (Comer, The Ubiquitous B-Tree, 1979; counts as in the order-statistic trees of
// Knuth's volume 3). A branch stores the number of entries below each child, so a rank is a sum along the search
// path.
//
// Members are duplicated in the leaves because their blocks are scattered across the dict, and a range scan would
// take a cache miss for each one. Scores are duplicated for the same reason: ZSCORE needs only the dict, and a
// search by score only the tree. The scores of a node are contiguous, because a search compares members only among
// equal scores. Leaves contain no pointers and branches one per child, so the garbage collector has little to scan.
//
// Leaves come in several capacities, and a full leaf is reallocated with the next one, so that a leaf is not half
// empty after a split. The parent must then point to the new leaf, so adding entries to a leaf or removing them
// starts with tree.leafForWrite.
//
// A write records its path from the root, and propagates changes upward only as far as necessary. A small change of
// score keeps the entry in its leaf.
//
// When compaction moves a long member, the dict notifies the tree, which finds the entry by score and member and
// updates the reference. The smallest entries in branches are kept exact, so no branch holds a dangling reference.
//
// # The lexicographic encoding
//
// A table orders its records and index entries in one large set whose scores are all 0. Such a set needs neither
// scores nor a dict, and takes about half the memory without them. It is a counted B+tree whose leaves hold the
// members themselves, packed into about a kilobyte:
//
//	branch   | offsets | separator separator ... |      shortest prefixes that divide the children
//	         | child child child ...             |      up to 64, each with its number of members
//	leaf     | offsets | member member member ... |     a long member has a leaf to itself
//
// A lookup is O(log n), and any other score converts the set back in O(n). A set therefore has this encoding only
// after [ZSet.UseLex]. Commands cannot tell the encodings apart, except by the order of a scan and of random choices.
//
// A Visit shares the nodes copy-on-write, and returns the members in order, so that a snapshot can be loaded without
// a search for each member.
//
// A ZSet is not safe for concurrent use. The zero value is an empty set.
package zset
