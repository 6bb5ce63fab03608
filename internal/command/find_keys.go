package command

import "github.com/residedb/reside/internal/command/arg"

// This file finds the keys of a call before it runs, for permission checks, cluster routing and COMMAND GETKEYS. The
// keys come from the walk method that also decodes the arguments for the op.

// AppendKeys appends the keys and shard channels of the command line argv, whose arity must be valid. The flags of a
// key with arg.VariableFlags may include accesses that the call does not make.
func (n *Named) AppendKeys(keys []arg.KeyUse, argv [][]byte) []arg.KeyUse {
	if n.Spec.FixedKeys {
		return n.Spec.AppendFixedKeys(keys, len(argv))
	}
	keys, _ = n.parseKeys(keys, argv)
	return keys
}

// AppendExactKeys is like AppendKeys, but omits shard channels and resolves arg.VariableFlags.
func (n *Named) AppendExactKeys(keys []arg.KeyUse, argv [][]byte) []arg.KeyUse {
	switch {
	case !n.HasKeys():
		return keys
	case n.Spec.Keys[0].Flags&arg.VariableFlags != 0:
		keys, _ = n.parseKeys(keys, argv)
		return keys
	}
	return n.AppendKeys(keys, argv)
}

// HasKeys reports whether the command can have key arguments. Shard channels do not count.
func (n *Named) HasKeys() bool { return len(n.Spec.Keys) > 0 && n.Spec.Keys[0].Flags != arg.NotKey }

// PatternOption returns the first option in argv that reads keys through a pattern, such as SORT's "BY". It returns ""
// if there is none, or if an error precedes it.
func (n *Named) PatternOption(argv [][]byte) (option string) {
	if n.Spec.KeyPatterns {
		_, option = n.parseKeys(nil, argv)
	}
	return option
}

// A keyParser has its own storage for arguments, because the client's Call may be running or blocked.
type keyParser struct {
	walker arg.Walker
	walk   func(*arg.Walker)
}

func (n *Named) parseKeys(keys []arg.KeyUse, argv [][]byte) (_ []arg.KeyUse, pattern string) {
	p, ok := n.parsers.Get().(*keyParser)
	if !ok {
		p = &keyParser{walk: n.NewCall().(interface{ walkAnew(*arg.Walker) }).walkAnew}
	}
	defer n.parsers.Put(p)
	found, pattern := p.walker.FindKeys(p.walk, argv, n.Meta().NameLen())
	return append(keys, found...), pattern
}
