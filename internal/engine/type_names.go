package engine

// KindNames returns the names of all kinds but None, in the order of their numbers.
func KindNames() []string {
	var names []string
	for _, kind := range kinds[None+1:] {
		if kind != nil {
			names = append(names, kind.name())
		}
	}
	return names
}
