package protected

import "slices"

// groups lists the suffixes of the keys that refer to each other's contents. Every other key of a table or a queue is
// meaningful by itself.
var groups = [][]string{
	{"records", "order"},
	{Ready, Scheduled, Running, "leases", "meta", "unique", "errors", "limits"},
	{Dead, "deadmeta"},
}

// A Member is the name and the data type of one key of a table or a queue.
type Member struct {
	Name string
	Kind uint8
}

// A Group holds keys that are consistent only if they are replaced together. Some of them may not exist.
type Group []Member

// Groups returns all keys of the table or queue that has a key with the given name, or nil if there is none.
func Groups(name []byte) []Group {
	for _, family := range []Family{Table, Queue} {
		if parsed, ok := family.Parse(name); ok {
			return family.groups(string(name[:len(name)-len(parsed.Suffix)]))
		}
	}
	return nil
}

// GroupOf returns the group that contains the named key, or nil if the key belongs to no table or queue.
func GroupOf(name []byte) Group {
	for _, group := range Groups(name) {
		if slices.ContainsFunc(group, func(m Member) bool { return m.Name == string(name) }) {
			return group
		}
	}
	return nil
}

// groups returns the keys of f whose names begin with stem.
func (f Family) groups(stem string) []Group {
	all := make([]Group, len(groups))
	for _, k := range keys {
		if k.Family != f {
			continue
		}
		member := Member{stem + k.Suffix, k.Kind}
		if i := slices.IndexFunc(groups, func(g []string) bool { return slices.Contains(g, k.Suffix) }); i >= 0 {
			all[i] = append(all[i], member)
		} else {
			all = append(all, Group{member})
		}
	}
	return slices.DeleteFunc(all, func(g Group) bool { return g == nil })
}
