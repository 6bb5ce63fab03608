// Package others uses the generic handles and functions that package handles does not.
package others

import (
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

type Service struct {
	Events   types.Stream[string]
	Shops    types.Geo[string]
	Visitors types.HyperLogLog[string]
	Seen     types.BloomFilter[string]
	Profile  types.Document[string]
	News     types.Topic[string]
	AllNews  types.Topics[string]
	Script   *script.Script[string]
}

var (
	GetMany            = types.GetMany[string]
	SetMany            = types.SetMany[string]
	SetManyIfAbsent    = types.SetManyIfAbsent[string]
	LCS                = types.LCS[string]
	PopFirst           = types.PopFirst[string]
	WaitPopFirst       = types.WaitPopFirst[string]
	PopFirstScored     = types.PopFirstScored[string]
	WaitPopFirstScored = types.WaitPopFirstScored[string]
)
