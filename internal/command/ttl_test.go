package command

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/errs"
	"github.com/residedb/reside/internal/engine"
)

// TestDeadlines checks the conversion of a TTL to an expiration time for EXPIRE, for commands that write a key, and
// for hash fields.
func TestDeadlines(t *testing.T) {
	const now = 1_000_000
	const bad, negative = -1, -2 // the errors
	tx := engine.New(engine.Options{}).Begin(engine.Plan{AllKeys: true})
	defer tx.Commit()
	tx.SetNow(now)
	for _, c := range []struct {
		ttl                 TTL
		expire, key, fields int64
	}{
		{TTL{Seconds, 2}, now + 2000, now + 2000, now + 2000},
		{TTL{Millis, 2}, now + 2, now + 2, now + 2},
		{TTL{AtSec, 2}, 2000, 2000, 2000},
		{TTL{AtMilli, 2}, 2, 2, 2},
		{TTL{Seconds, 0}, now, bad, now},
		{TTL{AtMilli, 0}, 0, bad, 1}, // 0 would mean no expiration
		{TTL{Seconds, -3}, now - 3000, bad, negative},
		{TTL{AtMilli, math.MinInt64}, math.MinInt64, bad, negative},
		{TTL{AtSec, math.MinInt64}, bad, bad, negative},
		{TTL{AtSec, math.MaxInt64 / 1000}, math.MaxInt64 / 1000 * 1000, math.MaxInt64 / 1000 * 1000, bad},
		{TTL{AtSec, math.MaxInt64/1000 + 1}, bad, bad, bad},
		{TTL{Seconds, math.MaxInt64 / 1000}, bad, bad, bad},
		{TTL{Millis, math.MaxInt64 - now}, math.MaxInt64, math.MaxInt64, bad},
		{TTL{Millis, math.MaxInt64 - now + 1}, bad, bad, bad},
		{TTL{AtMilli, MaxFieldDeadline}, MaxFieldDeadline, MaxFieldDeadline, MaxFieldDeadline},
		{TTL{AtMilli, MaxFieldDeadline + 1}, MaxFieldDeadline + 1, MaxFieldDeadline + 1, bad},
		{TTL{Millis, MaxFieldDeadline - now + 1}, MaxFieldDeadline + 1, MaxFieldDeadline + 1, bad},
	} {
		for i, of := range []func(*engine.Tx, string) (int64, error){c.ttl.deadline, c.ttl.keyDeadline, c.ttl.fieldDeadline} {
			want := []int64{c.expire, c.key, c.fields}[i]
			at, err := of(tx, "cmd")
			switch want {
			case bad:
				require.Equal(t, "ERR invalid expire time in 'cmd' command", ErrorText(err), "%v %d", c.ttl, i)
			case negative:
				require.Equal(t, "ERR invalid expire time, must be >= 0", ErrorText(err), "%v %d", c.ttl, i)
			default:
				require.NoError(t, err, "%v %d", c.ttl, i)
				require.Equal(t, want, at, "%v %d", c.ttl, i)
			}
			if err != nil {
				require.ErrorIs(t, err, errs.ErrExpiry)
			}
		}
	}
	for _, none := range []TTL{{}, {Unit: Keep}} {
		at, err := none.keyDeadline(nil, "")
		require.Zero(t, at)
		require.NoError(t, err)
		at, err = none.fieldDeadline(nil, "")
		require.Zero(t, at)
		require.NoError(t, err)
	}
}
