package main

import (
	"bytes"
	"context"
	"reflect"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// A subject is a type whose methods are checked, with the data on which they run.
type subject struct {
	typ      reflect.Type
	data     *dataset
	open     func(f *fixture, key string) reflect.Value
	inTx     bool   // it can run in a transaction
	inherits string // an embedded type whose methods another subject covers
}

func (s *subject) name() string {
	if s.typ.Kind() == reflect.Pointer {
		return baseName(s.typ.Elem().Name())
	}
	return baseName(s.typ.Name())
}

func subjectOf[T any](data *dataset, open func(f *fixture, key string) T) *subject {
	return &subject{typ: reflect.TypeFor[T](), data: data, open: func(f *fixture, key string) reflect.Value {
		return reflect.ValueOf(open(f, key))
	}}
}

func handleOf[T any](data *dataset, create func(store.DB, string) T) *subject {
	s := subjectOf(data, func(f *fixture, key string) T { return create(f.db, key) })
	s.inTx = true
	return s
}

func storeWith(data *dataset) *subject {
	return subjectOf(data, func(f *fixture, _ string) *store.Store { return f.store })
}

func txWith(data *dataset) *subject {
	return handleOf(data, func(db store.DB, _ string) *store.Tx { return db.(*store.Tx) })
}

func (s *subject) inheriting(embedded string) *subject {
	s.inherits = embedded
	return s
}

func groupAt(db store.DB, key string) types.Group[string] {
	return types.NewStream[string](db, key).Group("group")
}

func filledCache(f *fixture, _ string) *types.Cache[string, int] {
	c := must(types.NewCache(f.store, types.CacheOptions[string, int]{
		Load: func(context.Context, string) (int, bool, error) { return 0, true, nil },
	}))
	f.cleanups = append(f.cleanups, func() { _ = c.Close() })
	for i := range f.n {
		check(c.Set(ctx, f.element(i), i, 0))
	}
	return c
}

type record struct {
	Count int     `redis:"count"`
	Ratio float64 `redis:"ratio"`
}

var listAmongKeys = amongKeys(list)

var subjects = []*subject{
	handleOf(list, types.NewList[string]),
	handleOf(set, types.NewSet[string]),
	handleOf(zset, types.NewZSet[string]),
	handleOf(geo, types.NewGeo[string]),
	handleOf(hash, types.NewHash[string, string]),
	handleOf(hash, types.NewStruct[record]),
	handleOf(stream, types.NewStream[string]),
	handleOf(stream, groupAt),
	subjectOf(stream, func(f *fixture, key string) types.Message[string] {
		return openLoop(f, groupAt(f.store, key).Messages(ctx, "consumer"))
	}),
	handleOf(text, types.NewString[string]),
	handleOf(text, types.NewBitmap),
	handleOf(text, func(db store.DB, key string) types.BitField { return types.NewBitmap(db, key).Int(8, 8) }),
	handleOf(counter, types.NewCounter).inheriting("String"),
	handleOf(counter, types.NewTopic[string]),
	handleOf(hyperLogLog, types.NewHyperLogLog[int]),
	handleOf(bloomFilter, types.NewBloomFilter[string]),
	handleOf(document, func(db store.DB, key string) types.Document[[]int] {
		// The first edit of a copy has to copy the containers on its path.
		must(types.NewDocumentPath[int](db, key, "$.number").Add(ctx, 1))
		return types.NewDocumentPath[[]int](db, key, "$.few")
	}),
	handleOf(numbers, func(db store.DB, key string) types.Document[int] {
		d := types.NewDocumentPath[int](db, key, "$[3]")
		must(d.Add(ctx, 1))
		return d
	}),
	subjectOf(nothing, filledCache),
	storeWith(listAmongKeys),
	storeWith(zset),
	storeWith(amongKeys(hash)),
	txWith(listAmongKeys),
	subjectOf(listAmongKeys, func(f *fixture, key string) *store.Watch { return must(f.store.Watch(ctx, key)) }),
}

// functions has an instance of each function that takes a context.
var functions = map[string]struct {
	fn   any
	data *dataset
}{
	"types.GetMany":             {types.GetMany[int64], counter},
	"types.GetManyWith":         {types.GetManyWith[string], counter},
	"types.SetMany":             {types.SetMany[string], counter},
	"types.SetManyWith":         {types.SetManyWith[string], counter},
	"types.SetManyIfAbsent":     {types.SetManyIfAbsent[string], counter},
	"types.PopFirst":            {types.PopFirst[string], list},
	"types.WaitPopFirst":        {types.WaitPopFirst[string], list},
	"types.PopFirstScored":      {types.PopFirstScored[string], zset},
	"types.WaitPopFirstScored":  {types.WaitPopFirstScored[string], zset},
	"store.WithSync":            {store.WithSync, nothing},
	"types.ConvertMembers":      {types.ConvertMembers[record], records},
	"types.ConvertMembersCodec": {convertRecords, records},
}

func convertRecords(ctx context.Context, s *store.Store, key string, _ types.Codec[string]) (int64, error) {
	return types.ConvertMembersCodec(ctx, s, key, types.Strict[record]{})
}

var numbers = &dataset{name: "an array", fill: func(f *fixture, key string) {
	check(types.NewDocument[[]int](f.store, key).Set(ctx, make([]int, f.n)))
}}

var records = &dataset{name: "a set of structs", fill: func(f *fixture, key string) {
	for i := range f.n {
		must(types.NewSet[struct{ Count int }](f.store, key).Add(ctx, struct{ Count int }{i}))
	}
}}

// A rule corrects the defaults for a call.
type rule struct {
	args          func(*fixture) named
	complexity    string         // replaces that of the doc comment
	only          *dataset       // if not nil, the call needs this data
	prepare       func(*fixture) // may be nil
	amortized     bool           // the second call is measured, because the first may have to make room
	unlessExpired bool           // the doc comment makes an exception for expired data
}

// named holds arguments by the names of their parameters.
type named map[string]any

func with(args named) func(*fixture) named { return func(*fixture) named { return args } }

func deleteMainKey(f *fixture) { must(types.NewSet[int](f.db, mainKey).Delete(ctx)) }

type dumper interface {
	DumpKey(ctx context.Context, key string) ([]byte, bool, error)
}

// Complexities that the doc comments leave implicit.
const (
	ofValue   = "O(size of the value)" // O(1) counts a string as one element
	ofPath    = "O(1) for a small value at a short path"
	ofNothing = "O(1) for a function that does nothing"
)

// rules holds the rules by the names of the declarations.
var rules = map[string]rule{
	"String.Get":         {complexity: ofValue},
	"String.Swap":        {complexity: ofValue},
	"String.SwapWith":    {complexity: ofValue},
	"String.GetDelete":   {complexity: ofValue},
	"String.GetExpire":   {complexity: ofValue},
	"String.Update":      {complexity: ofValue},
	"String.AppendBytes": {amortized: true},

	"BloomFilter.Reserve": {args: with(named{"errorRate": 0.01}), prepare: deleteMainKey},

	"Cache.Resize": {args: with(named{"maxWeight": 0})},
	"Cache.Restore": {args: func(f *fixture) named {
		var file bytes.Buffer
		must(filledCache(f, "").Save(ctx, &file))
		return named{"r": &file}
	}},

	"Document.Get":    {complexity: ofPath},
	"Document.Values": {complexity: ofPath},
	"Document.Exists": {complexity: ofPath},
	"Document.Set":    {complexity: ofPath},
	"Document.Merge":  {complexity: ofPath},
	"Document.Append": {complexity: ofPath, args: with(named{"more": []int{2}}), only: document},
	"Document.Add":    {complexity: ofPath, only: numbers},
	"Document.Delete": {complexity: ofPath, only: document},

	"Hash.Random":          {unlessExpired: true},
	"Hash.Sample":          {unlessExpired: true},
	"Hash.SampleRepeating": {unlessExpired: true},

	"List.Trim": {args: with(named{"last": -2})},

	"Struct.SetFields": {args: with(named{"fields": "count"})},
	"Struct.Add":       {args: with(named{"field": "count"})},
	"Struct.AddFloat":  {args: with(named{"field": "ratio"})},

	"Stream.AddAs":      {args: func(f *fixture) named { return named{"id": f.entryID(f.n)} }},
	"Stream.TrimBefore": {args: func(f *fixture) named { return named{"id": f.entryID(3)} }},

	"store.WithSync":          {complexity: "O(1)"},
	"Store.Update":            {complexity: ofNothing},
	"Store.View":              {complexity: ofNothing},
	"Watch.Update":            {complexity: ofNothing},
	"Store.Events":            {complexity: "O(1)"},
	"Store.EventsWith":        {complexity: "O(1)"},
	"keyspace.Copy":           {args: with(named{"dst": "new"})},
	"keyspace.RenameIfAbsent": {args: with(named{"dst": "new"})},
	"keyspace.RandomKey":      {unlessExpired: true},
	"keyspace.Sort":           {args: with(named{"o": store.SortOptions{Alpha: true}}), only: listAmongKeys},
	"keyspace.SortTo":         {args: with(named{"o": store.SortOptions{Alpha: true}}), only: listAmongKeys},
	"keyspace.RestoreKey": {args: func(f *fixture) named {
		payload, _, err := f.db.(dumper).DumpKey(ctx, mainKey)
		return named{"key": "restored", "payload": must(payload, err)}
	}},
	"Store.Import": {args: func(f *fixture) named {
		var file bytes.Buffer
		must(f.store.Export(ctx, &file, store.ExportOptions{}))
		return named{"r": &file}
	}},
	"Store.Restore": {complexity: "O(size of the data)", args: func(f *fixture) named {
		var file bytes.Buffer
		must(f.store.Backup(ctx, &file))
		return named{"r": &file}
	}},
}

// The reasons why calls are not measured.
const (
	waits     = "it waits for other callers"
	usesFiles = "its work is that of files or a bucket, and of other goroutines"
)

// unchecked holds the calls that are not measured, by the names of their declarations.
var unchecked = map[string]string{
	"Topic.Subscribe":  waits,
	"Topics.Subscribe": waits,
	"Cache.Events":     waits,
	"Events.Next":      waits,
	"Store.Replicate":  waits,

	"Store.ImportAOF":        usesFiles,
	"Store.RewriteLog":       usesFiles,
	"Store.Save":             usesFiles,
	"Store.SaveInBackground": usesFiles,
	"Store.Sync":             usesFiles,
	"Store.SyncBackup":       usesFiles,
	"Store.WaitDurable":      usesFiles,
	"store.OpenBackend":      usesFiles,
	"store.OpenBackup":       usesFiles,
	"store.OpenContext":      usesFiles,
	"store.OpenPast":         usesFiles,
	"store.OpenReadOnly":     usesFiles,
	"store.Verify":           usesFiles,

	"Store.Promote":      "it needs a follower",
	"keyspace.Frequency": "it needs an LFU policy, and is otherwise like IdleTime",
	"types.LCS":          "it is quadratic, as documented",
}
