// Package refusal tests that input past the limits in store/LIMITS.md is refused cheaply. It has tests only.
package refusal
