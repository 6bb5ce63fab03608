package persist

import "github.com/residedb/reside/internal/effect"

// Describe returns a human-readable line for each effect in a record or chunk, giving its operation, key and
// operands. The format may change. The output contains stored values, so it should not be written to shared logs.
func Describe(effects []byte) (lines []string, err error) {
	r := effect.NewReader(effects)
	for e, ok := r.Next(); ok; e, ok = r.Next() {
		lines = append(lines, e.String())
	}
	return lines, r.Err()
}
