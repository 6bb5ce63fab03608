package command

import (
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/event"
	"github.com/residedb/reside/internal/wire"
)

// GEORADIUS and GEORADIUSBYMEMBER are older forms of GEOSEARCH that take the center and radius as positional
// arguments.

func (a *GeoSearchArgs) radius(w *arg.Walker)   { a.walkRadius(w, true) }
func (a *GeoSearchArgs) radiusRO(w *arg.Walker) { a.walkRadius(w, false) }

func (a *GeoSearchArgs) walkRadius(w *arg.Walker, mayStore bool) {
	w.Key(&a.Key, arg.RO|arg.Access)
	a.FromPoint = true
	a.InCircle = true
	w.Defer(&a.argErr, func() {
		walkPoint(w, &a.Center)
		a.circle(w)
		a.options(w, mayStore)
	})
}

func (a *GeoSearchArgs) byMember(w *arg.Walker)   { a.walkByMember(w, true) }
func (a *GeoSearchArgs) byMemberRO(w *arg.Walker) { a.walkByMember(w, false) }

func (a *GeoSearchArgs) walkByMember(w *arg.Walker, mayStore bool) {
	w.Key(&a.Key, arg.RO|arg.Access)
	a.FromMember = true
	a.InCircle = true
	w.Bytes("member", &a.Member)
	var bad error
	w.DeferN(2, &bad, func() { a.circle(w) })
	w.Defer(&a.argErr, func() { a.options(w, mayStore) })
	if bad != nil {
		a.optionsErr = a.argErr
		a.argErr = bad
		a.badRadius = true
	}
}

func (a *GeoSearchArgs) options(w *arg.Walker, mayStore bool) {
	for w.Options() {
		a.with(w)
		a.count(w)
		a.order(w)
		if mayStore {
			a.store(w)
		}
	}
	if w.Decoding() {
		a.check(w, "", "STORE option in GEORADIUS")
	}
}

// store decodes or encodes the STORE and STOREDIST options. The last one wins.
func (a *GeoSearchArgs) store(w *arg.Walker) {
	w.Begin("store", "oneof")
	defer w.End()
	for i, word := range [...]string{"STORE", "STOREDIST"} {
		byDistance := i == 1
		if w.KeyOption(word, &a.Dst, arg.OW|arg.Update, a.Stores && a.ByDistance == byDistance) {
			a.Stores = true
			a.ByDistance = byDistance
		}
	}
}

func geoRadiusDef(name, summary string, walk func(*GeoSearchArgs, *arg.Walker)) *Def[GeoSearchArgs, GeoResult] {
	return defineBy(Info{Name: name, Group: "geo", Since: "3.2.0", Flags: Write | Reads | DenyOOM,
		Summary: summary + ", and optionally stores them."}, walk,
		func(tx *engine.Tx, a GeoSearchArgs) (r GeoResult, err error) {
			if !a.Stores {
				return geoSearch(tx, a)
			}
			r.Stored, err = geoStore(tx, a, event.GeoRadiusStore)
			return r, err
		}, func(a *GeoSearchArgs) *reply.Codec[GeoResult] {
			if a.Stores {
				return &stored
			}
			return &geoResultReply
		})
}

func geoRadiusReadDef(name, summary string, walk func(*GeoSearchArgs, *arg.Walker)) *Def[GeoSearchArgs, GeoResult] {
	return define(Info{Name: name, Group: "geo", Since: "3.2.10", Flags: ReadOnly,
		Summary: summary + "."}, walk, geoSearch, &geoResultReply)
}

var stored = reply.Codec[GeoResult]{Put: func(w *wire.Writer, r GeoResult) { w.Int(r.Stored) }}

const (
	aroundPoint  = "Returns the members in a circle around a point"
	aroundMember = "Returns the members in a circle around a member"
)

// GEORADIUS and its variants.
var (
	GeoRadius           = geoRadiusDef("georadius", aroundPoint, (*GeoSearchArgs).radius)
	GeoRadiusRO         = geoRadiusReadDef("georadius_ro", aroundPoint, (*GeoSearchArgs).radiusRO)
	GeoRadiusByMember   = geoRadiusDef("georadiusbymember", aroundMember, (*GeoSearchArgs).byMember)
	GeoRadiusByMemberRO = geoRadiusReadDef("georadiusbymember_ro", aroundMember, (*GeoSearchArgs).byMemberRO)
)
