package server

import (
	"cmp"
	"errors"

	"github.com/residedb/reside/internal/base/redisver"
)

// oldestVersion is the oldest Redis version that a server can report. Older ones lack HELLO and ACL.
const oldestVersion redisver.Version = 6 << 16

// ParseVersion parses the Redis version that a server is to report. The empty string means RedisVersion.
func ParseVersion(s string) (redisver.Version, error) {
	v, ok := redisver.Parse(cmp.Or(s, RedisVersion))
	if !ok || v < oldestVersion {
		return 0, errors.New("must be a version of Redis, 6.0 or later, such as 6.2 or 7.4.1")
	}
	return v, nil
}

// version returns the initial value of redis-version. Package resp reports an invalid one.
func (o *Options) version() redisver.Version {
	v, _ := ParseVersion(o.RedisVersion)
	return v
}

// versionParam returns the parameter redis-version. Only replies to clients and scripts depend on it. Replication and
// file formats must not, because they describe what the server can really read and write.
func versionParam() param {
	return param{name: "redis-version", get: func(d *draft) string { return d.settings.version.String() },
		set: func(d *draft, v string) (err error) {
			d.settings.version, err = ParseVersion(v)
			return err
		}}
}

// reportedVersion returns the Redis version that the server reports to clients.
func (s *Server) reportedVersion() string { return s.settings.Load().version.String() }
