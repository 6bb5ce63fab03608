package miniredis

import "slices"

// T is what the Check methods need of a test.
type T interface {
	Errorf(string, ...any) // fails the test, which goes on
	Helper()               // keeps the caller's line out of reports
}

// CheckGet fails the test unless the key is this string.
func (m *Miniredis) CheckGet(t T, key, expected string) {
	t.Helper()
	got, err := m.Get(key)
	check(t, key, []string{got}, []string{expected}, err)
}

// CheckList fails the test unless the key is this list.
func (m *Miniredis) CheckList(t T, key string, expected ...string) {
	t.Helper()
	got, err := m.List(key)
	check(t, key, got, expected, err)
}

// CheckSet fails the test unless the key is a set of these members, in any order.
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
