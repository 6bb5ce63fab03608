package lua

import (
	"cmp"

	"github.com/residedb/reside/internal/base/redisver"
)

// SetRedisVersion sets redis.REDIS_VERSION_NUM to num, and redis.REDIS_VERSION to match. Zero means RedisVersion. It
// must not be called while a script runs.
func (in *Interp) SetRedisVersion(num uint32) {
	num = cmp.Or(num, redisVersionNum)
	if num != in.version {
		in.changeVersion(num)
	}
}

func (in *Interp) changeVersion(num uint32) {
	in.version = num
	name := text(newStr(redisver.Version(num).String()))
	for _, globals := range []*table{in.evalGlobals, in.loadGlobals} { // callGlobals has the API table of evalGlobals
		api := globals.getStr(constant("redis")).table()
		api.readOnly = false
		api.setStr(newStr("REDIS_VERSION_NUM"), number(float64(num)))
		api.setStr(newStr("REDIS_VERSION"), name)
		api.readOnly = true
	}
}
