package cron

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/require"
)

func TestNext(t *testing.T) {
	const layout = "2006-01-02T15:04-07"
	for _, c := range []struct{ spec, zone, times string }{ // the first time is the start
		{"@hourly", "UTC", "2030-01-01T00:00+00 2030-01-01T01:00+00"},
		{"*/20 9-10 * * *", "UTC", "2030-01-01T10:30+00 2030-01-01T10:40+00 2030-01-02T09:00+00"},
		{"5/30 0 1,15 JAN-mar/2 *", "UTC", "2030-01-15T00:05+00 2030-01-15T00:35+00 2030-03-01T00:05+00"},
		{"0 0 * * sat-sun", "UTC", "2030-01-01T00:00+00 2030-01-05T00:00+00 2030-01-06T00:00+00 2030-01-12T00:00+00"},
		{"0 0 * * 7", "UTC", "2030-01-01T00:00+00 2030-01-06T00:00+00"},
		{"0 0 2 * fri", "UTC", "2030-01-01T00:00+00 2030-01-02T00:00+00 2030-01-04T00:00+00"},
		{"0 0 */2 * fri", "UTC", "2030-01-01T00:00+00 2030-01-11T00:00+00"},
		{"0 0 29 2 *", "Asia/Tokyo", "2096-02-29T00:00+09 2104-02-29T00:00+09"},
		{"30 2 * * *", "Europe/Berlin", "2030-03-30T02:30+01 2030-03-31T03:00+02 2030-04-01T02:30+02"},
		{"30 2 * * *", "Europe/Berlin", "2030-10-26T02:30+02 2030-10-27T02:30+02 2030-10-28T02:30+01"},
		{"30 * * * *", "Europe/Berlin", "2030-10-27T02:30+02 2030-10-27T02:30+01 2030-10-27T03:30+01"},
		{"30 * * * *", "Europe/Berlin", "2030-03-31T01:30+01 2030-03-31T03:30+02"},
		{"@daily", "America/Sao_Paulo", "2017-10-14T00:00-03 2017-10-15T01:00-02 2017-10-16T00:00-02"},
		{"0 9 1 1 *", "America/New_York", "2040-01-01T09:00-05 2041-01-01T09:00-05"},
	} {
		s, err := Parse(c.spec)
		require.NoError(t, err)
		zone, err := time.LoadLocation(c.zone)
		require.NoError(t, err)
		times := strings.Fields(c.times)
		at, err := time.Parse(layout, times[0])
		require.NoError(t, err)
		for _, want := range times[1:] {
			at = s.Next(at.In(zone))
			require.Equal(t, want, at.Format(layout), c.spec)
		}
	}
}

func TestParseErrors(t *testing.T) {
	for spec, want := range map[string]string{
		"":              "want five fields",
		"0 0 9 * * *":   "want five fields",
		"@reboot":       "want five fields",
		"60 * * * *":    `minute: "60" is not a value from 0 to 59`,
		"* * 0 * *":     "day of the month",
		"* 5-3 * * *":   "hour: the range 5-3 ends before it begins",
		"*/0 * * * *":   "step",
		"*/90 * * * *":  "step",
		"1,,2 * * * *":  "minute",
		"* * * * monde": "day of the week",
		"0 0 31 2,4 *":  "no month has this day",
	} {
		_, err := Parse(spec)
		require.ErrorContains(t, err, want, spec)
	}
}

func FuzzNext(f *testing.F) {
	f.Add("30 2 * * *", uint32(1901140000), uint8(0))
	f.Add("*/7 2-4 1,31 * sun", uint32(1<<31), uint8(1))
	var zones []*time.Location
	for _, name := range []string{"Europe/Berlin", "Australia/Lord_Howe", "Pacific/Chatham", "Africa/Monrovia"} {
		zone, err := time.LoadLocation(name)
		require.NoError(f, err)
		zones = append(zones, zone)
	}
	f.Fuzz(func(t *testing.T, spec string, seconds uint32, zone uint8) {
		s, err := Parse(spec)
		if err != nil {
			return
		}
		from := time.Unix(int64(seconds), 0).In(zones[int(zone)%len(zones)])
		next := s.Next(from)
		require.True(t, next.After(from))
		for at := from.Truncate(time.Minute).Add(time.Minute); at.Before(next) && at.Sub(from) < 48*time.Hour; at = at.Add(time.Minute) {
			require.False(t, s.fires(at), "Next skipped the matching time %v", at)
		}
	})
}
