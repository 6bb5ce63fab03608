package miniredis

import "slices"

// T is the subset of testing.TB that the Check methods use.
type T interface {
	Errorf(string, ...any) // fails the test without stopping it
	Helper()               // marks the caller as a test helper
}

// CheckGet fails the test unless key holds the string expected.
func (m *Miniredis) CheckGet(t T, key, expected string) {
	t.Helper()
	got, err := m.Get(key)
	check(t, key, []string{got}, []string{expected}, err)
}

// CheckList fails the test unless key holds a list with exactly the expected elements.
func (m *Miniredis) CheckList(t T, key string, expected ...string) {
	t.Helper()
	got, err := m.List(key)
	check(t, key, got, expected, err)
}

// CheckSet fails the test unless key holds a set with exactly the expected members, in any order.
func (m *Miniredis) CheckSet(t T, key string, expected ...string) {
	t.Helper()
	got, err := m.Members(key)
	check(t, key, got, slices.Sorted(slices.Values(expected)), err)
}

func check(t T, key string, got, want []string, err error) {
	t.Helper()
	if err != nil {
		t.Errorf("miniredis: key %q: %v", key, err)
	} else if !slices.Equal(got, want) {
		t.Errorf("miniredis: key %q has %q, want %q", key, got, want)
	}
}
