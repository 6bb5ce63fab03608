//go:build race

package short

const raceEnabled = true
