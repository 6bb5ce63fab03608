// Package storetest checks that a store whose keys are on servers behaves like an in-process store. In its functions,
// here is the in-process store and far is the store under test.
package storetest

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func value[T any](v T, _ bool, err error) T { return must(v, err) }
