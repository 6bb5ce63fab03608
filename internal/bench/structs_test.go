package bench

import (
	"testing"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// A pageView is a struct with the usual kinds of fields.
type pageView struct {
	User         int64
	Action, Path string
	At           time.Time
	Amount       float64
}

// A visit is a struct with nested values.
type visit struct {
	Views  []pageView
	Tags   []string
	Labels map[string]string
}

// BenchmarkStructs measures the calls that encode or decode structs.
func BenchmarkStructs(b *testing.B) {
	s := store.New(store.Options{})
	defer func() { check(s.Close()) }()
	view := pageView{42, "checkout", "/shop/cart/12345", time.Unix(1.8e9, 123456).UTC(), 19.99}
	v := visit{[]pageView{view, view}, []string{"gift", "express"}, map[string]string{"channel": "web"}}
	str := types.NewString[visit](s, "string")
	doc := types.NewDocument[visit](s, "document")
	stream := types.NewStream[pageView](s, "stream")
	add := func() error {
		_, err := stream.AddCapped(background, 1000, view)
		return err
	}
	check(str.Set(background, v))
	check(doc.Set(background, v))
	for range 100 {
		check(add())
	}

	run := func(name string, call func() error) {
		b.Run("call="+name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				check(call())
			}
		})
	}
	run("String.Set", func() error { return str.Set(background, v) })
	run("String.Get", func() error {
		_, _, err := str.Get(background)
		return err
	})
	run("Document.Set", func() error { return doc.Set(background, v) })
	run("Document.Get", func() error {
		_, _, err := doc.Get(background)
		return err
	})
	run("Stream.AddCapped", add)
	run("Stream.Range100", func() error {
		_, err := stream.Range(background, types.EntryID{}, types.LastID, 100)
		return err
	})
}
