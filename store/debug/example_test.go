package debug_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/debug"
)

func ExampleNewHandler() {
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()

	h := debug.NewHandler(s, debug.Options{ShowKeys: true, Password: "sesame"})
	defer func() { _ = h.Close() }()
	mux := http.NewServeMux()
	mux.Handle("/debug/reside/", h)

	// A program would now call http.ListenAndServe("localhost:6060", mux).
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/debug/reside/", nil)
	r.SetBasicAuth("admin", "sesame")
	mux.ServeHTTP(w, r)
	fmt.Println(w.Code, w.Header().Get("Content-Type"))
	// Output: 200 text/html; charset=utf-8
}
