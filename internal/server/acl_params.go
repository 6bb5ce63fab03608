package server

import "math"

// accessSettings configures access control.
type accessSettings struct {
	aclLogLen int64
}

func (o *Options) accessSettings() accessSettings { return accessSettings{aclLogLen: 128} }

func accessParams() []param {
	return []param{
		intParam("acllog-max-len", 0, math.MaxInt64, func(d *draft) *int64 { return &d.settings.aclLogLen }),
	}
}

// settingsChanged applies the settings that other state depends on. s.mu must be held.
func (s *Server) settingsChanged(old, next *settings) { s.updateMonitoring() }
