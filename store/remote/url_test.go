package remote_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

func TestParseURL(t *testing.T) {
	for text, want := range map[string]remote.Options{
		"redis://":                                          {Addresses: []string{"localhost:6379"}},
		" redis://cache/\n":                                 {Addresses: []string{"cache:6379"}},
		"valkey://[::1]:7000/3":                             {Addresses: []string{"[::1]:7000"}, Database: 3},
		"redis://:p%40ss@cache?db=2":                        {Addresses: []string{"cache:6379"}, Password: "p@ss", Database: 2},
		"redis://app:p@ss@cache":                            {Addresses: []string{"cache:6379"}, Username: "app", Password: "p@ss"},
		"redis://a?addr=b:1&addr=c:2":                       {Addresses: []string{"a:6379", "b:1", "c:2"}},
		"unix:///run/a%20b@c.sock":                          {Addresses: []string{"unix:/run/a b@c.sock"}},
		"unix://app:p@/s?db=2":                              {Addresses: []string{"unix:/s"}, Username: "app", Password: "p", Database: 2},
		"redis://a?timeout=1500ms":                          {Addresses: []string{"a:6379"}, Timeout: 1500 * time.Millisecond},
		"redis://a:26379?master_set=m":                      {Addresses: []string{"a:26379"}, Sentinel: "m"},
		"redis://a?sentinel_username=u&sentinel_password=p": {Addresses: []string{"a:6379"}, SentinelUsername: "u", SentinelPassword: "p"},
	} {
		got, err := remote.ParseURL(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	secure := must(remote.ParseURL("rediss://cache"))
	require.NotNil(t, secure.TLS)
	require.False(t, secure.TLS.InsecureSkipVerify)
}

func TestInvalidURLHidesPassword(t *testing.T) {
	for _, text := range []string{
		"http://:secret@127.0.0.1", "app:secret@127.0.0.1:1", "redis://:secret%@127.0.0.1", "redis://:1/secret@127.0.0.1", "redis://:1?secret@127.0.0.1",
		"unix://secret/s", "unix://:secret@", "unix://:1/secret@/s",
		"redis://:1#secret@127.0.0.1", "redis://:secret@127.0.0.1/x", "redis://:secret@127.0.0.1/-1", "redis://:secret@127.0.0.1/1?db=2",
		"redis://:secret@127.0.0.1?ssl_cert_reqs=none", "redis://:secret@127.0.0.1?timeout=5", "redis://:secret@127.0.0.1?addr=b",
	} {
		_, err := remote.ParseURL(text)
		require.ErrorContains(t, err, "invalid URL", text)
		o := remote.Options{Addresses: []string{text}}
		s := remote.New(o)
		require.NotContains(t, fmt.Sprintf("%v %+v %v %v", err, o, o.LogValue(), s), "secret", text)
		require.NoError(t, s.Close())
	}
}

func TestURLAsAddress(t *testing.T) {
	t.Parallel()
	addr := oracle.StartRedis(t, "--user", "app", "on", ">secret", "~*", "+@all", "--user", "default", "on", "nopass", "~*", "+@all", "-set")
	url := "redis://app:secret@" + addr + "/20"
	_, err := remote.Open(t.Context(), remote.Options{Addresses: []string{url}, Database: 1})
	require.ErrorContains(t, err, "Options.Database")

	url = "redis://app:secret@" + addr + "/2"
	s := open(t, remote.Options{}, url)
	require.NoError(t, types.NewString[int](s, "k").Set(t.Context(), 1))
	require.Equal(t, 1, intAt(t, open(t, remote.Options{Database: 2}, addr), "k"))
	require.NotContains(t, fmt.Sprint(s, remote.Options{Addresses: []string{url}}), "secret")
}
