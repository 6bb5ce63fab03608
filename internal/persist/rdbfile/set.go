package rdbfile

var setType = dataType{
	name: "set", parts: 1,
	reads: []layout{
		typeSet:         counted(oneString),
		typeIntset:      packed{walkIntset, 1, oneWord},
		typeSetListpack: packed{walkListpack, 1, oneWord},

		typeSetTimedListpack: timedSetListpack{},
		typeSetTimed:         timedSet{},
	},
	writes: typeSet, element: (*encoder).string,
}

// timedSetListpack is the layout of a small set that has or had members with TTLs. Only the latter is supported:
//
//	| earliest expiration time 8 B | listpack of members, each followed by its expiration time or 0 |
type timedSetListpack struct{}

func (timedSetListpack) begin(v *value) {
	v.in.skip(8)
	at := v.in.offset()
	b := v.in.str()
	n := 0
	hasTTL := false
	why := walkListpack(b, func(word []byte) {
		if n%2 == 1 && string(word) != "0" {
			hasTTL = true
		}
		n++
	})
	switch {
	case v.to == discard{}:
	case why == "" && hasTTL:
		v.unsupported = WhatMemberTTL
	default:
		packed{walkListpack, 2, oneWord}.decode(v, at, b)
	}
}

func (timedSetListpack) step(*value) {}

// timedSet is the layout of a large set in which a member has a TTL, which is not supported:
//
//	| earliest expiration time 8 B | count | expiration time, member | ...
type timedSet struct{}

func (timedSet) begin(v *value) {
	v.in.skip(8)
	v.in.repeat(func() {
		v.in.count()
		v.in.skipString()
	})
	if v.to != (discard{}) {
		v.unsupported = WhatMemberTTL
	}
}

func (timedSet) step(*value) {}
