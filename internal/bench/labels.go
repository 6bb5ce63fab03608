package bench

import "regexp"

// label returns the text that tables show for a benchmark. A benchmark's name is its key in the stored
// results, so the name stays fixed and only the label changes.
func label(name string) string {
	if text, ok := labels()[name]; ok {
		return text
	}
	return name
}

// selects reports whether only matches the name or the label of a benchmark.
func selects(only *regexp.Regexp, name string) bool {
	return only.MatchString(name) || only.MatchString(label(name))
}

// labels maps benchmark names to labels, where the two differ.
func labels() map[string]string {
	return map[string]string{
		"store, bare":                    "store, default",
		"store, deadlines":               "store, TTL",
		"live values":                    "types.Cache",
		"live values, bare":              "types.Cache, no TTL",
		"look, hit":                      "get without copy, hit",
		"get, 16 at once":                "get, batch of 16",
		"get, 100 at once":               "get, batch of 100",
		"contains, yes":                  "contains, hit",
		"contains, no":                   "contains, miss",
		"add again":                      "add existing",
		"another score":                  "update score",
		"intersection, each":             "intersection, per member",
		"union, each":                    "union, per member",
		"difference, each":               "difference, per member",
		"10 by rank":                     "range of 10 by rank",
		"10 by score":                    "range of 10 by score",
		"set new for an hour":            "set new with TTL",
		"set existing for an hour":       "set existing with TTL",
		"all keys, each":                 "iterate, per key",
		"string of 16 B with a deadline": "string of 16 B with a TTL",
		"save while written to":          "Save during writes",
		"save":                           "Save",
		loadWork:                         "Load",
		recoverWork:                      "Recover from the log",
		recoverTableWork:                 "Open a table after a kill",
		"writers during it":              "Write throughput during a save",
		"snapshot":                       "Snapshot size",
		"set, log no":                    "Set, fsync no",
		"set, log everysec":              "Set, fsync everysec",
		"set, log always":                "Set, fsync always",
		"SET of 50 clients, everysec":    "SET, fsync everysec",
		"SET of 50 clients, always":      "SET, fsync always",
		"SET of 50 clients, pipelines of 16, everysec": "SET, pipeline depth 16, fsync everysec",
		"SET of 50 clients, pipelines of 16, always":   "SET, pipeline depth 16, fsync always",
		"PUBLISH to 1":   "PUBLISH, 1 subscriber",
		"PUBLISH to 100": "PUBLISH, 100 subscribers",
		"script: a lock is released, or else taken": "script: release or acquire a lock",
		"GEOSEARCH, 10 found":                       "GEOSEARCH, 10 results",
	}
}
