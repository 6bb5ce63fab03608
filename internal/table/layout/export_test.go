package layout

import (
	"maps"
	"reflect"
	"slices"
)

// The tests are external, because they import package types, which imports this one.

const (
	MaxPaths   = maxPaths
	MaxChecked = maxChecked
)

func (l *Layout) Type() reflect.Type { return l.typ }

func (l *Layout) RootNames() []string { return slices.Collect(maps.Keys(l.root.names)) }
