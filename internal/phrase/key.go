package phrase

import (
	"github.com/residedb/reside/internal/effect"
)

func (w *Writer) delete(ef *effect.Effect) error {
	w.about("UNLINK", ef.Key)
	return nil
}

func (w *Writer) deadline(ef *effect.Effect) error {
	if at := ef.Ints[0]; at != 0 {
		w.expireAt(ef.Key, at)
	} else {
		w.about("PERSIST", ef.Key)
	}
	return nil
}

func (w *Writer) expireAt(key []byte, at int64) {
	w.command(2, "PEXPIREAT")
	w.word(key)
	w.number(at)
}

// rename takes the place of a key that has the new name, which MOVE would not.
func (w *Writer) rename(ef *effect.Effect) error {
	to, name := int(ef.Ints[0]), ef.Blobs[0]
	switch {
	case to == ef.DB:
		w.about("RENAME", ef.Key, name)
	case string(name) == string(ef.Key):
		w.several()
		w.use(to)
		w.about("UNLINK", name)
		w.use(ef.DB)
		w.command(2, "MOVE")
		w.word(name)
		w.number(int64(to))
	default:
		w.script(moveAway, 2, 2)
		w.words(ef.Key, name)
		w.number(int64(ef.DB))
		w.number(int64(to))
	}
	return nil
}

// moveAway gives a key another name in another database. On its way it has a name that is free
// in both.
const moveAway = `local from,to,name=ARGV[1],ARGV[2],KEYS[2]
local function taken(db)
 redis.call('SELECT',db)
 return redis.call('EXISTS',name)==1
end
redis.call('SELECT',to)
redis.call('UNLINK',name)
while taken(to) or taken(from) do name=name..'_' end
redis.call('RENAME',KEYS[1],name)
redis.call('MOVE',name,to)
redis.call('SELECT',to)
if name~=KEYS[2] then redis.call('RENAME',name,KEYS[2]) end`

// script begins a call of one, of so many keys and more words that follow.
func (w *Writer) script(source string, keys, more int) {
	w.command(1+keys+more, "EVAL", source)
	w.number(int64(keys))
}

func (w *Writer) flushDB(*effect.Effect) error {
	w.command(0, "FLUSHDB", "ASYNC")
	return nil
}

func (w *Writer) swapDB(ef *effect.Effect) error {
	w.command(2, "SWAPDB")
	w.number(int64(ef.DB))
	w.number(ef.Ints[0])
	return nil
}

func (w *Writer) library(ef *effect.Effect) error {
	if w.omits(Redis70) {
		return nil
	}
	if err := w.need("FUNCTION", Redis70); err != nil {
		return err
	}
	if len(ef.Blobs) == 0 {
		w.command(1, "FUNCTION", "DELETE")
		w.word(ef.Key)
	} else {
		w.command(1, "FUNCTION", "LOAD", "REPLACE")
		w.word(ef.Blobs[0])
	}
	return nil
}
