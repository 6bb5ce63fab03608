package timetext

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestParse(t *testing.T) {
	for _, text := range []string{
		"2030-01-02T12:30:00Z", "2030-01-02t12:30:00z", "2030-01-02T12:30:00.000+0000", "2030-01-02T18:00:00+0530",
		"2030-01-02 13:30:00+01", "2030-01-02 07:30:00 -05:00", "2030-01-02T12:30Z", " 2030-01-02 12:30:00 UTC ",
		"2030-01-02 13:30:00 +0100 CET", "2030-01-02 09:30:00 -0300 -03", "2030-01-02T13:30+01:00[Europe/Berlin]",
		"20300102T123000Z", "Wed, 02 Jan 2030 12:30:00 GMT", "2030-01-02T12:30:00,0+00:00",
	} {
		got, err := Parse(text)
		require.NoError(t, err)
		require.Equal(t, time.Date(2030, 1, 2, 12, 30, 0, 0, time.UTC), got.UTC(), text)
	}
	for _, text := range []string{
		"", "2030-01-02", "2030-01-02T12:30:00", "2030-01-02 12:30:00 CST", "01/02/2030 12:30 UTC", "2030-02-30T12:30Z",
		"2030-01-02 12:30:00 GMT+1",
	} {
		_, err := Parse(text)
		require.ErrorContains(t, err, "with a time zone", text)
	}
}
