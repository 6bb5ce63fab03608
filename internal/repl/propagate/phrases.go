package propagate

import "github.com/residedb/reside/internal/effect"

// encoder is how an effect is said that has so many numbers, and so many parts or more. It is one
// command at least.
type encoder struct {
	ints, blobs int
	encode      func(w *Writer, ef *effect.Effect) error
}

// anyInts is for effects with any number of them.
const anyInts = -1

// encoders are those of all effects that records have.
var encoders = [...]encoder{
	effect.Delete:   {0, 0, (*Writer).delete},
	effect.Deadline: {1, 0, (*Writer).deadline},
	effect.Rename:   {1, 1, (*Writer).rename},
	effect.Replace:  {3, 1, (*Writer).replace},
	effect.FlushDB:  {0, 0, (*Writer).flushDB},
	effect.SwapDB:   {1, 0, (*Writer).swapDB},
	effect.Library:  {0, 0, (*Writer).library},

	effect.StringPut:   {2, 1, (*Writer).stringPut},
	effect.StringWrite: {1, 1, (*Writer).stringWrite},

	effect.ListPush:   {1, 1, (*Writer).listPush},
	effect.ListPop:    {2, 0, (*Writer).listPop},
	effect.ListSet:    {1, 1, (*Writer).listSet},
	effect.ListInsert: {1, 1, (*Writer).listInsert},
	effect.ListRemove: {1, 1, (*Writer).listRemove},
	effect.ListTrim:   {2, 0, (*Writer).listTrim},

	effect.SetAdd:    {0, 1, elements("SADD")},
	effect.SetRemove: {0, 1, elements("SREM")},

	effect.ZSetPut:         {anyInts, 1, (*Writer).zsetPut},
	effect.ZSetRemove:      {0, 1, elements("ZREM")},
	effect.ZSetRemoveRange: {2, 0, (*Writer).zsetRemoveRange},

	effect.HashPut:      {0, 2, (*Writer).hashPut},
	effect.HashDelete:   {0, 1, elements("HDEL")},
	effect.HashDeadline: {1, 1, (*Writer).hashDeadline},

	effect.StreamAdd:          {2, 2, (*Writer).streamAdd},
	effect.StreamDelete:       {anyInts, 0, (*Writer).streamDelete},
	effect.StreamTrim:         {2, 0, (*Writer).streamTrim},
	effect.StreamState:        {5, 0, (*Writer).streamState},
	effect.StreamGroup:        {3, 1, (*Writer).streamGroup},
	effect.StreamGroupDrop:    {0, 1, (*Writer).streamGroupDrop},
	effect.StreamConsumer:     {2, 2, (*Writer).streamConsumer},
	effect.StreamConsumerDrop: {0, 2, (*Writer).streamConsumerDrop},
	effect.StreamDeliver:      {anyInts, 2, (*Writer).streamDeliver},
	effect.StreamAcknowledge:  {anyInts, 1, (*Writer).streamAcknowledge},
	effect.StreamGive:         {anyInts, 2, (*Writer).streamGive},
}

// encoderFor is nil for what no record has.
func encoderFor(op effect.Op) *encoder {
	if int(op) >= len(encoders) || encoders[op].encode == nil {
		return nil
	}
	return &encoders[op]
}

// elements is an effect that is one command with the same elements.
func elements(name string) func(*Writer, *effect.Effect) error {
	return func(w *Writer, ef *effect.Effect) error {
		w.each(name, ef.Key, ef.Blobs, 1)
		return nil
	}
}
