package remote_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types/table"
)

func TestLongViewNamesCauseAndRemedy(t *testing.T) {
	testenv.Sequential(t)
	for name, test := range map[string]struct {
		timeout time.Duration
		want    error
	}{
		"abandoned": {time.Hour, store.ErrChanged},
		"timed out": {4 * time.Second, context.DeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := redistest.New(t, redistest.Options{})
				var log oracle.LogBuffer
				b := newBuyer(t, server, 0, remote.Options{Logger: log.Logger(), RetryTimeout: 6 * time.Second})
				direct := must(table.Open[int, int](t.Context(), server.Store(), "stock"))
				for key := range 2000 {
					require.NoError(t, direct.Set(t.Context(), key, 0))
				}

				ctx, cancel := context.WithTimeout(t.Context(), test.timeout)
				defer cancel()
				runs := 0
				err := b.store.View(ctx, func(ctx context.Context, tx *store.Tx) error {
					runs++
					for row, err := range b.stock.In(tx).Range(ctx, b.stock.ByKey()) {
						if err != nil {
							return err
						}
						if row.Key == 1999 {
							time.Sleep(time.Second)
							require.NoError(t, direct.Set(t.Context(), -runs, 0))
						}
					}
					return nil
				})
				require.ErrorIs(t, err, test.want)
				require.NoError(t, b.store.Close())
				for _, text := range []string{err.Error(), strings.ReplaceAll(log.String(), `\"`, `"`)} {
					require.Contains(t, text, `it reads so much of table "stock" that every write`)
					require.Regexp(t, `Range.*NewSnapshot.*Local\(\).*live copy`, text)
				}
			})
		})
	}
}
