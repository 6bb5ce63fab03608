// Package zset is a set of members ordered by score: a sorted slice while it is
// small, a hash table beside a counted tree beyond. Ranks cost O(log n).
//
// # The large form
//
// Members live in a dict, without pointers, each with its score as meta. The tree
// holds the same entries in order, as scores and names. A name is a member of up to
// 16 bytes itself; of a longer one it is the beginning, and a reference to the dict's
// block:
//
//	dict     key's hash ▸ | length | score | member |
//	                        ▲
//	name     | 12 bytes | ref |   or   | up to 16 bytes |
//
//	leaf     | n room | score score ... | name name ... | size size ... |   15 to 60 entries
//	               ▲      ▲ least of each child
//	branch   | n room | scores | names | sizes | counts: entries below each child |
//	         | children                                             up to 61 of them |
//
// It is a counted B+tree (Comer, The Ubiquitous B-Tree, 1979; counts as in the
// order-statistic trees of Knuth's volume 3): a branch knows how many entries are below
// each child, so that a rank is a sum on the way down.
//
// Members stand in the leaves as well as in the dict: their blocks lie all over the dict, and
// a range would wait for each of them. For the same reason the score is in both: ZSCORE needs
// the dict alone, and a search by score the tree alone. Scores stand
// together, as a search reads nothing else: it asks for members only among equal scores.
// Leaves have no pointers, and branches one for each child, so the garbage collector sees
// few.
//
// A leaf has room for as many entries as fit one of some sizes, and moves to the next
// when it is full, so that one that was split is not half empty. Its branch hears of the
// leaf that stands in its place: what adds to a leaf of the tree, or takes from it, begins
// in tree.leafForWrite.
//
// Who changes a leaf has the way there, branch by branch, and goes up again only as far as
// something above has to know. A score that changes a little stays in its leaf.
//
// When the dict moves members to give memory back, it tells the tree of each long one,
// which finds the entry by score and member and writes down the new reference; least
// entries of children are kept exact, so no branch holds a reference that is gone.
//
// A ZSet is not safe for concurrent use. Its zero value is empty and ready.
package zset
