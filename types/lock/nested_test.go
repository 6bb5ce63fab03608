package lock_test

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/lock"
)

func TestNestedWaitIsLogged(t *testing.T) {
	for name, tt := range map[string]struct {
		key      string
		db       int
		detach   bool
		hold     time.Duration
		warnings int
	}{
		"same lock":      {key: "secret", hold: time.Minute, warnings: 1},
		"short wait":     {key: "secret", hold: time.Second},
		"detached":       {key: "secret", hold: time.Minute, detach: true},
		"other key":      {key: "other", hold: time.Minute},
		"other database": {key: "secret", hold: time.Minute, db: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log bytes.Buffer
				s := store.New(store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
				inner := lock.New(s.Select(tt.db), tt.key, lock.Options{})
				err := lock.New(s, "secret", lock.Options{}).Do(t.Context(), func(ctx context.Context, _ int64) error {
					_, _, err := inner.Try(ctx) // so that a different lock is held too
					if tt.detach {
						ctx = context.WithoutCancel(ctx)
					}
					go func() { _, _ = inner.Wait(ctx) }()
					time.Sleep(tt.hold)
					return err
				})
				require.NoError(t, err)
				time.Sleep(time.Minute)
				require.NoError(t, s.Close())
				require.Equal(t, tt.warnings, strings.Count(log.String(), "not reentrant"))
				require.Equal(t, tt.warnings, strings.Count(log.String(), "nested_test.go"))
				require.NotContains(t, log.String(), "secret")
			})
		})
	}
}
