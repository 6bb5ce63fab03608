package storetest

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

var later = time.Now().Add(5 * time.Hour)

// generator generates random handles and arguments for a store. The same seed gives the same sequence for every
// store.
type generator struct {
	*rand.Rand
	db   store.DB
	last string // the last key generated
}

// hashFields is the type of a Struct handle. Its names are among the generator's strings, so it shares fields with the
// Hash handles.
type hashFields struct {
	Text  string  `redis:"ab,omitempty"`
	Count uint64  `redis:"a,omitempty"`
	Score float64 `redis:"b"`
}

func oneOf[T any](d *generator, all ...T) T { return all[d.IntN(len(all))] }

// key returns one of a few keys of the given type, or occasionally a key of another type.
func (d *generator) key(kind string) string {
	if d.IntN(25) == 0 {
		kind = oneOf(d, "string", "list", "set")
	}
	d.last = fmt.Sprint("{k}", kind, d.IntN(2))
	return d.last
}

func (d *generator) handle(kind string) any {
	switch kind {
	case "String":
		return types.NewString[string](d.db, d.key("string"))
	case "Counter":
		return types.NewCounter(d.db, d.key("counter"))
	case "Bitmap":
		return types.NewBitmap(d.db, d.key("bitmap"))
	case "BitField":
		f := types.NewBitmap(d.db, d.key("bitmap")).Int(d.Int64N(20), 3)
		return oneOf(d, f, f.Checked(), f.Saturating())
	case "HyperLogLog":
		return types.NewHyperLogLog[string](d.db, fmt.Sprint("{k}hll", d.IntN(2)))
	case "List":
		return types.NewList[string](d.db, d.key("list"))
	case "Set":
		return types.NewSet[string](d.db, d.key("set"))
	case "ZSet":
		return types.NewZSet[string](d.db, d.key("zset"))
	case "Hash":
		return types.NewHash[string, string](d.db, d.key("hash"))
	case "Struct":
		return types.NewStruct[hashFields](d.db, d.key("hash"))
	case "Geo":
		return types.NewGeo[string](d.db, fmt.Sprint("{k}geo", d.IntN(2)))
	case "Stream":
		return types.NewStream[string](d.db, d.key("stream"))
	case "Group":
		return types.NewStream[string](d.db, d.key("stream")).Group("g")
	case "Document":
		return types.NewDocumentPath[json.RawMessage](d.db, d.key("document"), oneOf(d, "$", "$", "$[0]", "$.a", "$.*", "$..a", "$..x", "$.b.c", "$[",
			`$[" a"]`, "$[-9]", "$[?@.x==@.y]", "$[?!@.a]"))
	case "BloomFilter":
		return types.NewBloomFilter[string](d.db, d.key("filter"))
	case "Source":
		return d.handle(oneOf(d, "ZSet", "ZSet", "Set"))
	case "Store", "DB":
		return d.db
	}
	return nil
}

var functions = []struct {
	name string
	f    any
}{
	{"GetMany", types.GetMany[string]}, {"SetMany", types.SetMany[string]}, {"SetManyIfAbsent", types.SetManyIfAbsent[string]}, {"LCS", types.LCS[string]},
	{"GetManyWith", types.GetManyWith[string]}, {"SetManyWith", types.SetManyWith[string]},
	{"PopFirst", types.PopFirst[string]}, {"WaitPopFirst", types.WaitPopFirst[string]},
	{"PopFirstScored", types.PopFirstScored[string]}, {"WaitPopFirstScored", types.WaitPopFirstScored[string]},
}

// builders maps each type to a method that adds data. These methods are chosen more often, so that keys are not
// empty.
var builders = map[string]string{"List": "PushBack", "Set": "Add", "ZSet": "AddMany", "Hash": "SetMany", "Geo": "Add", "Stream": "AddAs", "Group": "Create", "Bitmap": "SetBit",
	"Document": "Set", "BloomFilter": "Add"}

// newCall returns a random call on s, determined by seed. It returns the zero call if the method takes no context
// or is excluded.
func newCall(s store.DB, seed uint64) (c call) {
	return newCallOf(s, seed, strings.Fields("String Counter Bitmap BitField HyperLogLog List List Set Set ZSet ZSet ZSet Hash Hash Struct Geo Stream Group Store types"))
}

// newCallOf is newCall for a handle of one of the given kinds.
func newCallOf(s store.DB, seed uint64, kinds []string) (c call) {
	gen := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), db: s}
	kind := oneOf(gen, kinds...)
	if kind == "types" {
		f := oneOf(gen, functions...)
		c.name = "types." + f.name
		c.fn = reflect.ValueOf(f.f)
	} else {
		h := reflect.ValueOf(gen.handle(kind))
		method := h.Type().Method(gen.IntN(h.NumMethod())).Name
		if builders[kind] != "" && gen.IntN(3) == 0 {
			method = builders[kind]
		}
		c.name = kind + "." + method
		c.key = gen.last
		c.fn = h.MethodByName(method)
	}
	t := c.fn.Type()
	if t.NumIn() == 0 || t.In(0) != reflect.TypeFor[context.Context]() || inScenarios.MatchString(c.name) || localOnly.MatchString(c.name) {
		return call{}
	}
	c.args = make([]reflect.Value, 1)
	for i := 1; i < t.NumIn(); i++ {
		of := t.In(i)
		times := 1
		if t.IsVariadic() && i == t.NumIn()-1 {
			of = of.Elem()
			times = gen.IntN(4)
		}
		for range times {
			c.args = append(c.args, gen.value(of, kind == "Store" || kind == "types"))
		}
	}
	return c
}

// value returns a random value of type t. If keys is true, strings are key names.
func (d *generator) value(t reflect.Type, keys bool) reflect.Value {
	name, _, _ := strings.Cut(t.Name(), "[")
	if h := d.handle(name); h != nil {
		return reflect.ValueOf(h)
	}
	if v := d.named(name, keys); v != nil {
		return reflect.ValueOf(v).Convert(t)
	}
	if t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 {
		return d.value(reflect.TypeFor[string](), false).Convert(t)
	}
	if t.Kind() == reflect.Func { // the function of an Update
		changed := d.value(t.In(0).Elem(), false)
		return reflect.MakeFunc(t, func(in []reflect.Value) []reflect.Value {
			in[0].Elem().Set(changed)
			return []reflect.Value{reflect.Zero(t.Out(0))}
		})
	}
	v := reflect.New(t).Elem()
	for i := range t.NumField() {
		v.Field(i).Set(d.value(t.Field(i).Type, keys && i == 0))
	}
	return v
}

func (d *generator) named(name string, keys bool) any {
	switch name {
	case "string":
		if keys {
			return d.key(oneOf(d, "string", "list", "set"))
		}
		return oneOf(d, "", "a", "b", "ab", "7", "-1.5", "\xff\x00", "*")
	case "int64":
		return d.Int64N(9) - 2
	case reflect.TypeFor[json.RawMessage]().Name(): // an alias of a type with another name
		return []byte(oneOf(d, `{"a":[1],"b":{"a":2.0}}`, `{"a":null}`, `[[],1]`, `[]`, `1`, `0.5`, `9223372036854775807`, `"s"`, `null`))
	case "uint64":
		return d.Uint64N(6)
	case "float64":
		return oneOf(d, 0, 1, 2, 2.5, -3, 0.125, math.Inf(1))
	case "bool":
		return d.IntN(2) == 0
	case "End", "ScoreEnd":
		return d.IntN(2)
	case "Condition", "ScoreRule":
		return d.IntN(3)
	case "When":
		return d.IntN(3) // excludes comparisons of TTLs, which may differ by milliseconds
	case "Duration":
		return oneOf(d, time.Hour, 2*time.Hour, 3*time.Hour, 0, -time.Hour)
	case "Time":
		return oneOf(d, later, later, later, time.Unix(1, 0))
	case "Expiry":
		return oneOf(d, types.Expiry{}, types.KeepTTL(), types.After(time.Hour), types.At(later), types.After(-1))
	case "Codec":
		return oneOf[any](d, types.JSON[string]{}, types.Text[string]{})
	case "Point":
		return types.Point{Lon: 13 + float64(d.Float64()), Lat: 52 + float64(d.Float64())}
	case "Area":
		a := oneOf(d, types.Circle(50000), types.Box(60000, 90000))
		return oneOf(d, a.Nearest(0), a.Nearest(2), a.Farthest(1))
	case "CombineOptions":
		return types.CombineOptions{Weights: oneOf(d, nil, nil, []float64{2, 0.5}), Aggregate: types.Aggregate(d.IntN(3))}
	case "ScanOptions":
		return store.ScanOptions{Match: oneOf(d, "", "*0"), Type: oneOf(d, "", store.ListType)}
	case "SortOptions":
		return store.SortOptions{Desc: d.IntN(2) == 0, Alpha: true, Count: d.Int64N(3)}
	}
	return d.ranges(name)
}

func (d *generator) ranges(name string) any {
	score := oneOf(d, types.ByScore(types.MinScore(), types.Incl(1)), types.ByScore(types.Excl(0), types.MaxScore()), types.ByMember(types.MinMember(), types.MaxMember()))
	rank := types.ByRank(d.Int64N(5)-2, d.Int64N(5)-2)
	switch name {
	case "BoundRange":
		return oneOf(d, score, score.Reverse())
	case "ZInterval":
		return oneOf[any](d, score, score.Reverse(), rank, rank.Reverse())
	case "ZRange":
		return oneOf[any](d, score, score.Reverse(), score.Limit(1, 2), rank, rank.Reverse())
	}
	return nil
}
