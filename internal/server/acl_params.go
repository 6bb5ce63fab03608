package server

import (
	"errors"
	"math"
	"strings"
)

// accessSettings configures which clients may connect and stay connected, and their permissions.
type accessSettings struct {
	aclLogLen   int64
	allChannels bool // new users may use all channels
	protected   bool // protected mode

	clientMemory int64 // maxmemory-clients: bytes, a negated percentage of maxmemory, or 0 for no limit
}

func (o *Options) accessSettings() accessSettings {
	return accessSettings{aclLogLen: 128, allChannels: o.ACL != nil && o.ACL.AllChannels, protected: !o.Unprotected}
}

func accessParams() []param {
	return []param{
		intParam("acllog-max-len", 0, math.MaxInt64, func(d *draft) *int64 { return &d.settings.aclLogLen }),
		{name: "acl-pubsub-default", set: setChannelDefault, get: func(d *draft) string {
			return orElse(d.settings.allChannels, "allchannels", "resetchannels")
		}},
		{name: "aclfile", get: func(d *draft) string { return d.srv.aclFile() }},
		yesParam("protected-mode", func(d *draft) *bool { return &d.settings.protected }),
		clientMemoryParam(),
	}
}

func setChannelDefault(d *draft, v string) error {
	d.settings.allChannels = strings.EqualFold(v, "allchannels")
	if !d.settings.allChannels && !strings.EqualFold(v, "resetchannels") {
		return errors.New("argument(s) must be one of the following: allchannels, resetchannels")
	}
	return nil
}

// settingsChanged applies the settings that other state depends on. s.mu must be held.
func (s *Server) settingsChanged(old, next *settings) {
	s.updateMonitoring()
	s.scripts.SetRedisVersion(next.version)
	s.users.SetAllChannels(next.allChannels)
	if next.password != old.password {
		s.users.SetPassword(next.password)
	}
}
