package table

import (
	"context"
	"log/slog"
	"slices"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/table/storage"
)

// prefixToken is the word in Options.Accept that turns off warnUnprefixed. No field can have that name in Go.
const prefixToken = "new-prefix"

// warnUnprefixed logs a warning if the table with the same name and no prefix has records. Open calls it for an empty
// table with a prefix, because a program that has just added the option would otherwise lose its records unnoticed.
func (h handle) warnUnprefixed(ctx context.Context, prefix string) {
	log := h.client.Log()
	if !log.Enabled(slog.LevelWarn) || slices.Contains(h.types.accepted, prefixToken) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	unprefixed := storage.NewTable("", h.name)
	if !bridge.MayRead(ctx, h.target, h.storage.Name(), unprefixed.Keys()) {
		return
	}

	tx := storage.NewTx(h.target, unprefixed)
	defer tx.Release()
	var records int64
	err := tx.Do(ctx, storage.Stale, func(tx *storage.Tx) error {
		tx.Header()
		records = tx.Count(tx.Bounds(storage.Keys, "", ""))
		return nil
	})
	if err != nil || records == 0 {
		return
	}

	const message = "table: the table is empty, but the one with the same name and no prefix has records"
	log.Emit(message+h.storage.Name(), slog.LevelWarn, message, "table", h.name, "prefix", prefix,
		"key", h.storage.Name(), "unprefixed_key", unprefixed.Name(), "records", records,
		"remedy", "before you write to it, rename the keys with reside convert --prefix or remote.CopyOptions.Prefixes, "+
			"or remove Options.Prefix; if the tables are unrelated, add "+prefixToken+" to Options.Accept")
	log.FlushDefault()
}
