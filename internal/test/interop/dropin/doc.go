// Package dropin holds store/miniredis to the original. The tests are not in that module, as go mod tidy in
// a project that replaces miniredis with it would follow their imports.
package dropin
