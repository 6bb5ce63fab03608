package limiter_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types/limiter"
)

func Example() {
	s := store.New(store.Options{Clock: redistest.NewClock(time.Time{})}) // a frozen clock, for exact output
	defer func() { _ = s.Close() }()

	logins, err := limiter.New(s, "logins:", limiter.Limit{Rate: 6, Per: time.Minute, Burst: 2})
	if err != nil {
		panic(err)
	}
	for range 3 {
		result, err := logins.Allow(context.Background(), "alice")
		if err != nil {
			panic(err)
		}
		fmt.Printf("%+v\n", result)
	}
	// Output:
	// {Allowed:true Remaining:1 RetryAfter:0s ResetAfter:10s}
	// {Allowed:true Remaining:0 RetryAfter:0s ResetAfter:20s}
	// {Allowed:false Remaining:0 RetryAfter:10s ResetAfter:20s}
}

func ExampleLimiter_Middleware() {
	s := store.New(store.Options{Clock: redistest.NewClock(time.Time{})})
	defer func() { _ = s.Close() }()

	perIP, err := limiter.New(s, "rate:", limiter.Limit{Rate: 1, Per: time.Minute})
	if err != nil {
		panic(err)
	}
	hello := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "hello") })
	handler := perIP.Middleware(hello, limiter.HTTPOptions{Key: limiter.KeyByIP})
	for range 2 {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
		fmt.Printf("%d, Retry-After: %q\n", w.Code, w.Header().Get("Retry-After"))
	}
	// Output:
	// 200, Retry-After: ""
	// 429, Retry-After: "60"
}
