// Package plain uses only types without type parameters.
package plain

import (
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/limiter"
	"github.com/residedb/reside/types/lock"
)

type Service struct {
	Store   *store.Store
	Seen    types.Bitmap
	Lock    *lock.Lock
	Limiter *limiter.Limiter
}
