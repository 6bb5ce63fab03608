package durable

import (
	"encoding/binary"
	"encoding/hex"
	"slices"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// checkImports calls o.CheckImports for e, which has been loaded up to the given position.
func (o *Options) checkImports(e *engine.Engine, position int64) error {
	if o.CheckImports == nil || (position == 0 && e.IsEmpty()) {
		return nil
	}
	imports, err := o.CheckImports(e.Imports())
	if err != nil {
		return err
	}
	e.SetImports(imports)
	return nil
}

// encodeImports returns the value of persist.Snapshot.Imports: Before and then each hash, as 16 hexadecimal digits.
func encodeImports(imports engine.Imports) string {
	b := binary.BigEndian.AppendUint64(nil, uint64(imports.Before))
	for _, hash := range imports.Hashes {
		b = binary.BigEndian.AppendUint64(b, hash)
	}
	return hex.EncodeToString(b)
}

// importsOf returns the record of imports in a snapshot. Earlier releases, RDB files and some backends have none.
func importsOf(about persist.Snapshot) engine.Imports {
	b, err := hex.DecodeString(about.Imports)
	if err != nil || len(b) == 0 || len(b)%8 != 0 {
		return engine.Imports{Before: about.Clock}
	}
	imports := engine.Imports{Before: int64(binary.BigEndian.Uint64(b))}
	for hash := range slices.Chunk(b[8:], 8) {
		imports.Hashes = append(imports.Hashes, binary.BigEndian.Uint64(hash))
	}
	return imports
}
