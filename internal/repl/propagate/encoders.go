package propagate

import "github.com/residedb/reside/internal/effect"

// An encoder translates one kind of effect into one or more commands. The effect must have exactly ints integers
// and at least blobs byte strings.
type encoder struct {
	ints, blobs int
	encode      func(w *Writer, ef *effect.Effect) error
}

// anyInts marks an effect with a variable number of integers.
const anyInts = -1

// encoders holds the encoder for each effect that can occur in a record. A call in this table would link all
// encoders into every program.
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

	effect.SetAdd:    {0, 1, (*Writer).setAdd},
	effect.SetRemove: {0, 1, (*Writer).setRemove},

	effect.ZSetPut:         {anyInts, 1, (*Writer).zsetPut},
	effect.ZSetRemove:      {0, 1, (*Writer).zsetRemove},
	effect.ZSetRemoveRange: {2, 0, (*Writer).zsetRemoveRange},

	effect.HashPut:      {0, 2, (*Writer).hashPut},
	effect.HashDelete:   {0, 1, (*Writer).hashDelete},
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
	effect.StreamRelease:      {anyInts, 1, (*Writer).streamRelease},
	effect.StreamWindow:       {2, 0, (*Writer).streamWindow},
	effect.StreamRemember:     {3, 2, (*Writer).streamRemember},

	effect.JSONPut:    {0, 2, (*Writer).jsonPut},
	effect.JSONRemove: {0, 1, (*Writer).jsonRemove},
	effect.JSONInsert: {2, 2, (*Writer).jsonInsert},
	effect.JSONCut:    {2, 1, (*Writer).jsonCut},
	effect.JSONExtend: {0, 2, (*Writer).jsonExtend},

	effect.BloomCreate: {0, 1, (*Writer).encodeBloom},
	effect.BloomAdd:    {0, 1, (*Writer).bloomAdd},
	effect.BloomWrite:  {1, 1, (*Writer).bloomWrite},
}

// encoderFor returns the encoder for op, or nil if op cannot occur in a record.
func encoderFor(op effect.Op) *encoder {
	if int(op) >= len(encoders) || encoders[op].encode == nil {
		return nil
	}
	return &encoders[op]
}

func (w *Writer) setAdd(ef *effect.Effect) error     { return w.elements("SADD", ef) }
func (w *Writer) setRemove(ef *effect.Effect) error  { return w.elements("SREM", ef) }
func (w *Writer) zsetRemove(ef *effect.Effect) error { return w.elements("ZREM", ef) }
func (w *Writer) hashDelete(ef *effect.Effect) error { return w.elements("HDEL", ef) }
func (w *Writer) encodeList(ef *effect.Effect) error { return w.elements("RPUSH", ef) }

// elements writes the named command with the effect's key and elements.
func (w *Writer) elements(name string, ef *effect.Effect) error {
	w.each(name, ef.Key, ef.Blobs, 1)
	return nil
}
