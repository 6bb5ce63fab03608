package remote

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ParseURL returns the options that a URL describes:
//
//	redis://[[username]:password@]host[:port][/database][?parameters]
//	unix://[[username]:password@]/path[?parameters]
//
// The scheme rediss selects TLS, verified with the system's roots; valkey and valkeys are synonyms. The default port
// is 6379. The parameters are:
//
//	addr               another host:port of the cluster or of the sentinels; may be repeated
//	db                 Options.Database
//	timeout            Options.Timeout, such as 3s
//	master_set         Options.Sentinel; the addresses are then those of the sentinels
//	sentinel_username  Options.SentinelUsername
//	sentinel_password  Options.SentinelPassword
//
// Any other parameter is an error. Errors do not quote the URL, which may contain a password.
func ParseURL(text string) (Options, error) {
	return Options{Addresses: []string{text}}.withURL(0)
}

func isURL(address string) bool { return strings.Contains(address, "://") }

// withURLs returns a copy of o in which each URL in Addresses is replaced by its "host:port", and the URL's other
// settings are applied to the options.
func (o Options) withURLs() (_ Options, err error) {
	for i := 0; i < len(o.Addresses) && err == nil; i++ {
		if isURL(o.Addresses[i]) {
			o, err = o.withURL(i)
		}
	}
	return o, err
}

// withURL returns a copy of o in which the URL o.Addresses[i] is replaced by its "host:port", and the URL's other
// settings are applied. On error it returns the zero Options.
func (o Options) withURL(i int) (Options, error) {
	u, err := url.Parse(strings.TrimSpace(o.Addresses[i]))
	if err != nil || u.Fragment != "" || hasPasswordInPath(u) {
		return Options{}, errors.New("remote: invalid URL; percent-encode special characters in the username and password")
	}
	address := net.JoinHostPort(cmp.Or(u.Hostname(), "localhost"), cmp.Or(u.Port(), "6379"))
	db := strings.Trim(u.Path, "/")
	switch u.Scheme {
	case "redis", "valkey":
	case "unix":
		if u.Host != "" || db == "" {
			return Options{}, errors.New("remote: invalid URL: a socket's path must be absolute, as in unix:///run/redis.sock")
		}
		address = "unix:" + socketPath(u)
		db = ""
	case "rediss", "valkeys":
		o.TLS = cmp.Or(o.TLS, &tls.Config{MinVersion: tls.VersionTLS12})
	default:
		return Options{}, errors.New("remote: invalid URL: it must begin with redis://, rediss:// or unix://")
	}
	o.Addresses = slices.Clone(o.Addresses)
	o.Addresses[i] = address
	password, _ := u.User.Password()
	query, err := url.ParseQuery(u.RawQuery)
	passwordInQuery := strings.Contains(u.RawQuery, "@") && u.User == nil && !query.Has("sentinel_password")
	if err != nil || passwordInQuery {
		return Options{}, errors.New("remote: invalid URL; percent-encode special characters in the password and parameters")
	}
	if db != "" {
		query.Add("db", db)
	}
	err = cmp.Or(setOnce(&o.Username, u.User.Username(), "Username"), setOnce(&o.Password, password, "Password"))
	for name, values := range query {
		for _, value := range values {
			err = cmp.Or(err, o.setParameter(name, value))
		}
	}
	if err != nil {
		return Options{}, fmt.Errorf("remote: invalid URL: %w", err)
	}
	return o, nil
}

// hasPasswordInPath reports whether a slash in the password seems to have begun the path of u.
func hasPasswordInPath(u *url.URL) bool {
	isSocketPath := u.Scheme == "unix" && u.Host == ""
	return strings.Contains(u.Path, "@") && !isSocketPath
}

// socketPath returns the path of a unix URL. On Windows, that of "unix:///C:/data" begins with the drive.
func socketPath(u *url.URL) string {
	if filepath.VolumeName(u.Path[1:]) != "" {
		return u.Path[1:]
	}
	return u.Path
}

func (o *Options) setParameter(name, value string) error {
	switch name {
	case "addr":
		if _, _, err := net.SplitHostPort(value); err != nil || isURL(value) {
			return errors.New("addr must be host:port")
		}
		o.Addresses = append(o.Addresses, value)
		return nil
	case "db":
		db, err := strconv.Atoi(value)
		if err != nil || db < 0 {
			return errors.New("the database must be a non-negative integer")
		}
		return setOnce(&o.Database, db, "Database")
	case "timeout":
		d, err := time.ParseDuration(value)
		if err != nil || d <= 0 {
			return errors.New("timeout must be a positive duration, such as 3s")
		}
		return setOnce(&o.Timeout, d, "Timeout")
	case "master_set":
		return setOnce(&o.Sentinel, value, "Sentinel")
	case "sentinel_username":
		return setOnce(&o.SentinelUsername, value, "SentinelUsername")
	case "sentinel_password":
		return setOnce(&o.SentinelPassword, value, "SentinelPassword")
	}
	return fmt.Errorf("unknown parameter %q", name)
}

// setOnce sets *option to value, a setting taken from a URL, unless value is zero. It fails if *option already has
// a different nonzero value.
func setOnce[T comparable](option *T, value T, name string) error {
	var zero T
	if value != zero && *option != zero && *option != value {
		return fmt.Errorf("a setting in the URL conflicts with Options.%s", name)
	}
	*option = cmp.Or(value, *option)
	return nil
}

// redacted returns addresses with each URL reduced to its scheme and host.
func redacted(addresses []string) []string {
	addresses = slices.Clone(addresses)
	for i, a := range addresses {
		if o, err := ParseURL(a); err == nil {
			scheme, _, _ := strings.Cut(a, "://")
			addresses[i] = scheme + "://" + strings.TrimPrefix(o.Addresses[0], scheme+":")
		} else if isURL(a) || strings.Contains(a, "@") {
			addresses[i] = "(hidden)"
		}
	}
	return addresses
}
