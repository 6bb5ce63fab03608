package types_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// order is a typical application value.
type order struct {
	ID      int64
	Name    string
	Paid    bool
	Created time.Time
	Lines   []orderLine
	Notes   map[string]string
}

type orderLine struct {
	Article string
	Count   int
	Price   float64
}

func anOrder() order {
	return order{7, "Ada", true, time.Unix(1_700_000_000, 0).UTC(), []orderLine{{"tea", 2, 3.5}, {"milk", 1, 1.25}}, map[string]string{"a": "b", "c": "d"}}
}

func BenchmarkStructGet(b *testing.B) {
	s := store.New(store.Options{})
	ctx := context.Background()
	h := types.NewString[order](s, "order")
	_ = h.Set(ctx, anOrder())
	b.ReportAllocs()
	for b.Loop() {
		_, _, _ = h.Get(ctx)
	}
}

func BenchmarkStructSet(b *testing.B) {
	s := store.New(store.Options{})
	ctx := context.Background()
	h := types.NewString[order](s, "order")
	v := anOrder()
	b.ReportAllocs()
	for b.Loop() {
		_ = h.Set(ctx, v)
	}
}

func BenchmarkStructMadeForOneGet(b *testing.B) {
	s := store.New(store.Options{})
	ctx := context.Background()
	_ = types.NewString[order](s, "order").Set(ctx, anOrder())
	b.ReportAllocs()
	for b.Loop() {
		_, _, _ = types.NewString[order](s, "order").Get(ctx)
	}
}

// profile has no lists and no maps.
type profile struct {
	ID          int64
	Name, Email string
	Age         int
	Score       float64
	Admin       bool
	Seen        time.Time
}

func BenchmarkStructOfScalarsGet(b *testing.B) {
	ctx := context.Background()
	h := types.NewString[profile](newStore(b), "profile")
	_ = h.Set(ctx, profile{7, "Ada Lovelace", "ada@example.com", 36, 0.5, true, time.Unix(1_700_000_000, 0)})
	b.ReportAllocs()
	for b.Loop() {
		_, _, _ = h.Get(ctx)
	}
}

// BenchmarkStructClone is the lower bound for BenchmarkStructGet: it makes the same allocations without a store.
func BenchmarkStructClone(b *testing.B) {
	v := anOrder()
	b.ReportAllocs()
	for b.Loop() {
		v.Name, v.Lines, v.Notes = strings.Clone(v.Name), slices.Clone(v.Lines), map[string]string{"a": "b", "c": "d"}
		for i, l := range v.Lines {
			v.Lines[i].Article = strings.Clone(l.Article)
		}
	}
}
