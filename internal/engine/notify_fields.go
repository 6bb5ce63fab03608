package engine

import (
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/ds/hash"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
)

// This file implements the subkey notifications of Redis 8.8, which name the hash fields that an event affects.

// notifiesFields reports whether notify-keyspace-events enables a channel for hash fields.
func (tx *Tx) notifiesFields() bool { return tx.eng.config.Load().Notify.HasSubkeyChannel() }

// addFields adds the field names among blobs, the operands of the hash effect op, to ev.
func (tx *Tx) addFields(ev *Event, op effect.Op, blobs [][]byte) {
	step := 1
	if op == effect.HashPut {
		step = 2
	}
	for i := 0; i < len(blobs); i += step {
		tx.retained += sliceSize + len(blobs[i])
		ev.fields = append(ev.fields, string(blobs[i]))
	}
}

// existingFields returns the elements of fields that exist in h, without duplicates.
func existingFields(h *hash.Hash, fields [][]byte) (found [][]byte) {
	seen := map[string]bool{}
	for _, f := range fields {
		if _, ok := h.Get(f); ok && !seen[string(f)] {
			seen[string(f)] = true
			found = append(found, f)
		}
	}
	return found
}

// publishFields publishes ev on the channels for hash fields that classes enables.
func (e *Engine) publishFields(ev *Event, classes event.Classes) {
	name := ev.Name.String()
	list := lengthPrefixed(ev.fields...)
	if classes.Has(event.SubkeyspaceChannel) {
		e.publishEvent("__subkeyspace@", ev.DB, ev.Key, name+"|"+list)
	}
	if classes.Has(event.SubkeyeventChannel) {
		e.publishEvent("__subkeyevent@", ev.DB, name, lengthPrefixed(ev.Key)+"|"+list)
	}
	if classes.Has(event.SubkeyspaceItemChannel) && !strings.Contains(ev.Key, "\n") { // the channel would be ambiguous
		for _, f := range ev.fields {
			e.publishEvent("__subkeyspaceitem@", ev.DB, ev.Key+"\n"+f, name)
		}
	}
	if classes.Has(event.SubkeyspaceEventChannel) {
		e.publishEvent("__subkeyspaceevent@", ev.DB, name+"|"+ev.Key, list)
	}
}

// lengthPrefixed formats names as in "1:a,2:bc".
func lengthPrefixed(names ...string) string {
	var text []byte
	for i, name := range names {
		if i > 0 {
			text = append(text, ',')
		}
		text = strconv.AppendInt(text, int64(len(name)), 10)
		text = append(text, ':')
		text = append(text, name...)
	}
	return string(text)
}
