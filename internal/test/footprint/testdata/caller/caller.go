// Package caller only calls the service. It imports nothing of Reside.
package caller

import (
	"context"

	"github.com/residedb/reside/internal/test/footprint/testdata/handles"
)

func Handle(ctx context.Context, s *handles.Service) (string, error) { return s.Buy(ctx, "Ada") }
