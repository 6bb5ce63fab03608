package command

import (
	"context"

	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/ds/hash"
	"github.com/residedb/reside/internal/ds/list"
	"github.com/residedb/reside/internal/ds/set"
	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// What is here reads elements of a collection without a transaction. ok is false if the
// command has to be run. If not, the caller returns the loan when he has copied what he got.

// BorrowField is HGET; the value is nil for a field that is not there.
func BorrowField(ctx context.Context, e *engine.Engine, k *engine.Key, f []byte) (value []byte, l engine.Loan, ok bool) {
	l, obj := e.Borrow(ctx, k, engine.Hash, 0)
	if obj == nil {
		return nil, l, false
	}
	return field(obj.(*hash.Hash), f), l, true
}

// BorrowMember is SISMEMBER.
func BorrowMember(ctx context.Context, e *engine.Engine, k *engine.Key, member []byte) (is bool, l engine.Loan, ok bool) {
	l, obj := e.Borrow(ctx, k, engine.Set, 0)
	if obj == nil {
		return false, l, false
	}
	return obj.(*set.Set).Contains(member), l, true
}

// BorrowScore is ZSCORE.
func BorrowScore(ctx context.Context, e *engine.Engine, k *engine.Key, member []byte) (score float64, found bool, l engine.Loan, ok bool) {
	l, obj := e.Borrow(ctx, k, engine.ZSet, 0)
	if obj == nil {
		return 0, false, l, false
	}
	score, found = obj.(*zset.ZSet).Score(member)
	return score, found, l, true
}

func hgetQuickly(ctx context.Context, e *engine.Engine, a *FieldArgs, second uint32, out *wire.Writer) (m engine.Mark, ok bool) {
	l, obj := e.Borrow(ctx, &a.Key, engine.Hash, second)
	if obj == nil {
		return m, false
	}
	defer l.Cancel()
	reply.Bulk.Put(out, field(obj.(*hash.Hash), a.Field))
	m.Position = l.Return()
	return m, true
}

func sisMemberQuickly(ctx context.Context, e *engine.Engine, a *MemberArgs, second uint32, out *wire.Writer) (m engine.Mark, ok bool) {
	l, obj := e.Borrow(ctx, &a.Key, engine.Set, second)
	if obj == nil {
		return m, false
	}
	defer l.Cancel()
	reply.Flag.Put(out, obj.(*set.Set).Contains(a.Member))
	m.Position = l.Return()
	return m, true
}

// BorrowRange is LRANGE.
func BorrowRange(ctx context.Context, e *engine.Engine, k *engine.Key, first, last int64) (s Span, l engine.Loan, ok bool) {
	l, obj := e.Borrow(ctx, k, engine.List, 0)
	if obj == nil {
		return s, l, false
	}
	a := RangeArgs{Start: first, Stop: last}
	return a.span(obj.(*list.List)), l, true
}
