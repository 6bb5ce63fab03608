package command

// A Scope says where a node of a Raft cluster runs a command.
type Scope uint8

// The scopes from ScopeKeys on use data, and those from ScopeSlot on cover whole shards.
const (
	ScopeLocal     Scope = iota + 1 // uses no data, so any node runs it
	ScopeRefused                    // not supported
	ScopeChannels                   // is routed by the slot of its channels, but uses no data
	ScopeKeys                       // on the shard of its keys
	ScopeScript                     // like ScopeKeys, but may run without a shard if it has no keys
	ScopeSlot                       // on the shard of a slot argument, if that is one of the node's shards
	ScopeCursor                     // on the shard of its cursor
	ScopeLibraries                  // reads the function libraries of all the node's shards
	ScopeNode                       // on each of the node's shards
)

// UsesData reports whether commands of the scope may read or write data.
func (s Scope) UsesData() bool { return s >= ScopeKeys }

// CoversShards reports whether commands of the scope apply to whole shards instead of keys.
func (s Scope) CoversShards() bool { return s >= ScopeSlot }

// defaultScope returns the scope of a command that declares none.
func (n *Named) defaultScope() Scope {
	switch {
	case len(n.Spec.Keys) > 0:
		return ScopeKeys
	case n.Meta().Flags.Has(Write):
		return ScopeRefused
	}
	return ScopeLocal
}
