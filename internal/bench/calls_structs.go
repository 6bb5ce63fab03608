package bench

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"
	gojson "github.com/goccy/go-json"
	shamaton "github.com/shamaton/msgpack/v3"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// The row that the project's README quotes, and the peers of the structs.
const (
	opGetStruct = "`String.Get`, 300 B"

	msgpackPeer = "map, shamaton/msgpack"
	cborPeer    = "map, fxamacker/cbor"
	jsonPeer    = "map, goccy/go-json"
)

// The numbers of page views in visits that take about 300 bytes and 2 KB in Reside.
const (
	fewViews  = 3
	manyViews = 24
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

// newVisit returns a visit of a user with the given number of page views.
func newVisit(user, views int) visit {
	v := visit{Tags: []string{"gift", "express"}, Labels: map[string]string{"channel": "web"}}
	for i := range views {
		at := time.Unix(1.8e9+int64(i), 123456).UTC()
		v.Views = append(v.Views, pageView{int64(user), "checkout", fmt.Sprint("/shop/cart/", 10_000+i), at, 19.99})
	}
	return v
}

// visitStore stores visits by key. Its functions panic if they fail.
type visitStore struct {
	set func(key string, v visit)
	get func(key string) visit
}

// A visitPeer is an implementation of visitStore.
type visitPeer struct {
	name string
	open func(t testing.TB) visitStore
}

// structSuite compares handles of structs with maps of encoded structs.
func structSuite() callSuite {
	json := encodedMap(jsonPeer, gojson.Marshal, gojson.Unmarshal)
	values := []visitPeer{
		{reside, openVisitStrings},
		encodedMap(msgpackPeer, shamaton.Marshal, shamaton.Unmarshal),
		encodedMap(cborPeer, cbor.Marshal, cbor.Unmarshal),
		json,
	}
	documents := []visitPeer{{reside, openVisitDocuments}, json}
	return callSuite{name: ofStructs, unit: cpuUnit, workers: 1, rows: []callRow{
		{"`String.Set`, 300 B", 100_000, visitSides(values, fewViews, setVisit)},
		{opGetStruct, 100_000, visitSides(values, fewViews, getVisit)},
		{"`String.Set`, 2 KB", 20_000, visitSides(values, manyViews, setVisit)},
		{"`String.Get`, 2 KB", 20_000, visitSides(values, manyViews, getVisit)},
		{"`Document.Set`, 300 B", 20_000, visitSides(documents, fewViews, setVisit)},
		{"`Document.Get`, 300 B", 20_000, visitSides(documents, fewViews, getVisit)},
	}}
}

func setVisit(s visitStore, key string, v visit) { s.set(key, v) }

func getVisit(s visitStore, key string, v visit) {
	got := s.get(key)
	must(len(got.Views) == len(v.Views) && got.Views[0].User == v.Views[0].User)
}

// visitSides returns a side for each peer. It stores hotKeys visits, and passes one after the other to call.
func visitSides(peers []visitPeer, views int, call func(s visitStore, key string, v visit)) (sides []callSide) {
	for _, peer := range peers {
		open := func(t testing.TB) func(int) {
			s := peer.open(t)
			keys := make([]string, hotKeys)
			visits := make([]visit, hotKeys)
			for i := range keys {
				keys[i] = fmt.Sprint("visit:", i)
				visits[i] = newVisit(i, views)
				s.set(keys[i], visits[i])
			}
			return func(i int) { call(s, keys[i%hotKeys], visits[i%hotKeys]) }
		}
		sides = append(sides, callSide{peer.name, open})
	}
	return sides
}

// memoryStore returns a store that is closed when t ends.
func memoryStore(t testing.TB) *store.Store {
	s := store.New(store.Options{})
	t.Cleanup(func() { check(s.Close()) })
	return s
}

func openVisitStrings(t testing.TB) visitStore {
	s := memoryStore(t)
	return visitStore{
		set: func(key string, v visit) { check(types.NewString[visit](s, key).Set(background, v)) },
		get: func(key string) visit { return mustFind(types.NewString[visit](s, key).Get(background)) },
	}
}

func openVisitDocuments(t testing.TB) visitStore {
	s := memoryStore(t)
	return visitStore{
		set: func(key string, v visit) { check(types.NewDocument[visit](s, key).Set(background, v)) },
		get: func(key string) visit { return mustFind(types.NewDocument[visit](s, key).Get(background)) },
	}
}

// encodedMap returns a peer that keeps the output of marshal in a locked map.
func encodedMap(name string, marshal func(any) ([]byte, error), unmarshal func([]byte, any) error) visitPeer {
	open := func(testing.TB) visitStore {
		var mu sync.RWMutex
		encoded := map[string][]byte{}
		set := func(key string, v visit) {
			data := noError(marshal(&v))
			mu.Lock()
			encoded[key] = data
			mu.Unlock()
		}
		get := func(key string) (v visit) {
			mu.RLock()
			data := encoded[key]
			mu.RUnlock()
			check(unmarshal(data, &v))
			return v
		}
		return visitStore{set, get}
	}
	return visitPeer{name, open}
}
