package effect

import "sync/atomic"

// MaxLevel is the highest feature level that this version supports.
//
// A feature level is the set of operations and value kinds that a version can apply. A cluster uses a level only if
// all members of a shard support it. Levels are not stored: they are derived from the effects.
const MaxLevel = 3

// The levels of the operations and kinds that were added after level 1. A released level must never change. They are
// accessed atomically because of OverrideLevel.
var (
	opLevels   = [256]int32{StreamRelease: 2, StreamWindow: 2, StreamRemember: 2}
	kindLevels = [16]int32{JSON: 3, Bloom: 3}
)

// Level returns the feature level of the operation, which is at least that of the kind on which it operates.
func (op Op) Level() int { return max(int(atomic.LoadInt32(&opLevels[op])), KindLevel(int64(op>>4))) }

// KindLevel returns the feature level of a value kind, or 1 if the kind is unknown.
func KindLevel(kind int64) int {
	if uint64(kind) >= uint64(len(kindLevels)) {
		return 1
	}
	return max(1, int(atomic.LoadInt32(&kindLevels[kind])))
}

// ValueLevel returns the feature level of a whole value, given its kind and its flags in a Replace or Build effect.
func ValueLevel(kind, flags int64) int {
	if kind == Stream && flags >= 1<<60 { // released entries or idempotent IDs; see stream.FormIdempotent
		return max(KindLevel(kind), StreamRelease.Level())
	}
	return KindLevel(kind)
}

// Level returns the feature level that is needed to apply e.
func (e *Effect) Level() int {
	if (e.Op == Replace || e.Op == Build) && len(e.Ints) > 2 {
		return ValueLevel(e.Ints[0], e.Ints[2])
	}
	return e.Op.Level()
}

// AnyAbove reports whether any operation or kind has a higher feature level than the given one.
func AnyAbove(level int) bool {
	for op := range len(opLevels) {
		if Op(op).Level() > level {
			return true
		}
	}
	return false
}

// OverrideLevel gives an operation and a kind another level in the whole process, until restore is called. It is only
// for tests, which must call it before they create engines, and must not be parallel. ListInsert (LINSERT) and Stream
// behave as features of a later version do. The code of other operations and kinds may not check their level.
func OverrideLevel(op Op, kind, level int) (restore func()) {
	opLevel := atomic.SwapInt32(&opLevels[op], int32(level))
	kindLevel := atomic.SwapInt32(&kindLevels[kind], int32(level))
	return func() {
		atomic.StoreInt32(&opLevels[op], opLevel)
		atomic.StoreInt32(&kindLevels[kind], kindLevel)
	}
}
