package table

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"sync/atomic"
	"unicode/utf8"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/bridge/evictable"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/internal/table/tuple"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// Options configures a table with records of type V.
type Options[V any] struct {
	// Prefix is prepended to the names of the table's keys. On several shards, the tables, queues and keys of one
	// transaction need a common hash tag, such as the prefix "{shop}:". A prefix also suits an ACL user who is limited
	// to it. A table with another prefix is another table, so Open returns [ErrSchema] if the table is new while the
	// one without a prefix has records. The default is "".
	Prefix string

	// Codec encodes the records. The default is the encoding of package types, which is MessagePack for a struct.
	Codec types.Codec[V]

	// Accept lists the differences from the stored table and the risks that are intended, separated by spaces. Each
	// error of Open names the word to add, such as "Phone" for a field that was removed. The word "records=unreadable"
	// opens a table whose records cannot be decoded, so that they can be replaced or removed. The default is "".
	Accept string
}

// Open returns the table with the given name, with keys of type K, records of type V, and the given indexes. The first
// write creates the table. Keep the result for as long as the store; it need not be closed.
//
// If the stored table lacks one of the indexes, Open builds it from the existing records, in O(n log n). Other
// goroutines and processes can use the table meanwhile, and an interrupted build resumes in the next Open. If the
// records violate a new unique index, or the store has no room for it, Open discards the index and returns a
// [*DuplicateError] or store.ErrNoMemory.
//
// Open needs no permission to write. Where it cannot build an index, as on a replica, it succeeds, and queries on that
// index fail with [ErrIndexNotReady] until another process has built it.
//
// Open returns [ErrSchema] if the type of the keys has changed, or an index has changed but its name has not. It finds
// a changed function by running it on all records of a table that has up to 1,000, and on a sample of a larger one.
// The rest is checked in the background, once for each build of the program. If that finds a difference, queries on the
// index and calls that store a record return ErrSchema from then on.
//
// Open also compares V and the codec with the types that have written the records. It returns [ErrSchema] for a stored
// field that V lacks or has with a type that may not read it, and for another codec. On a Redis server that can evict
// the table, it returns store.ErrOptions. See [Options.Accept]. It fails in the destination of a remote.Copy that has
// not finished.
func Open[K, V any](ctx context.Context, s *store.Store, name string, indexes ...Indexer[V]) (*Table[K, V], error) {
	return OpenWith[K](ctx, s, name, Options[V]{}, indexes...)
}

// OpenWith is like [Open], but takes options.
func OpenWith[K, V any](
	ctx context.Context, s *store.Store, name string, o Options[V], indexes ...Indexer[V],
) (*Table[K, V], error) {
	t := &table{name: name}
	codec := recordCodec[V]{o.Codec, &t.types}
	declared := make([]*index, len(indexes))
	extractors := make([]extractor[V], len(indexes))
	for i, x := range indexes {
		if x != nil {
			declared[i], extractors[i] = x.definition()
		}
	}
	t.indexes = declared

	// The functions get the decoded record, not the caller's, so that the entries are the same when they are computed
	// again from a stored record. A codec may omit fields or round times.
	t.extract = func(encoded []byte, position int, out *indexValues) error {
		record, err := decode(codec, encoded, nil)
		if err != nil {
			return err
		}
		for i, extract := range extractors {
			if position == allIndexes || position == i {
				out.begin(declared[i], i)
				extract(record, out)
				out.end()
			}
		}
		return out.err
	}
	t.recode = func(encoded []byte) ([]byte, error) {
		record, err := decode(codec, encoded, nil)
		if err != nil {
			return nil, err
		}
		return encode(codec, nil, record)
	}
	t.types.init(reflect.TypeFor[V](), reflect.TypeOf(o.Codec), o.Accept)

	h, err := t.open(ctx, s, o.Prefix, reflect.TypeFor[K]())
	if err != nil {
		return nil, t.wrap("open", err)
	}
	t.register(o.Prefix)
	return &Table[K, V]{h, codec}, nil
}

// open completes t, and prepares the stored table for it.
func (t *table) open(ctx context.Context, s *store.Store, prefix string, key reflect.Type) (h handle, err error) {
	if t.key, err = tuple.For(key); err != nil {
		return h, errorf(store.ErrOptions, "key: %w", err)
	}
	if err := checkIndexes(t.indexes); err != nil {
		return h, err
	}
	t.types.fingerprint = t.types.layout.Fingerprint(t.key.Names())
	if t.initial, err = t.initialSchema(); err != nil {
		return h, err
	}
	t.storage = storage.NewTable(prefix, t.name)
	t.home = bridge.Target(s)
	t.client, _ = t.home.Client()
	if t.client.InTx(ctx) {
		return h, engine.ErrCannotJoin
	}
	t.loops = loopsOf(t.storage.Name())
	t.storage.KeepUnsynced(t.home)
	t.catchingUp = make(chan struct{}, 1)
	t.changedFunctions = make([]atomic.Bool, len(t.indexes))
	t.maintenance.behind = make([]atomic.Bool, len(t.indexes))
	if err := t.checkServer(ctx); err != nil {
		return h, err
	}
	if err := bridge.CheckWhole(ctx, t.home, t.storage.Name()); err != nil {
		return h, err
	}
	if t.home.Remote == nil && t.client.Config().Evicts(true) {
		// This store would evict live keys for the expired records of other tables, long before it rejected a write.
		t.home.Handles.Reclaimer.Start(t.home.DB)
	}

	h = handle{t, t.home, nil}
	state, err := h.inspect(ctx, storage.Stale)
	if err == errOrderLost {
		if err := h.rebuildOrder(ctx, s); err != nil {
			return h, errorf(ErrCorrupt, "the key with its indexes was evicted or deleted, and cannot be rebuilt: %w", err)
		}
		state, err = h.inspect(ctx, 0)
	}
	if err != nil {
		return h, err
	}
	if prefix != "" && !state.schema.exists {
		if err := h.checkUnprefixed(ctx); err != nil {
			return h, err
		}
	}

	// A changed type also changes the values of indexes, and its error names the cause.
	if err := h.checkTypes(&state); err != nil {
		return h, err
	}
	isPartlyChecked, err := h.checkEntries(ctx, &state)
	if err != nil {
		return h, err
	}

	// A process that cannot write can still use the keys and the other indexes, and remove records from a full store.
	err = h.prepare(ctx, &state)
	switch {
	case err == nil:
		h.storeTypes(ctx, &state)
	case t.cannotWrite(err) && !errors.Is(err, errDiscarded):
		h.logFailure(err)
	default:
		return h, err
	}
	if isPartlyChecked {
		check := state.checks.Find(t.checkID(t.latest.Load()))
		outlivesProcess := t.home.Remote != nil || bridge.Persistence(s) != nil
		if outlivesProcess && !h.readsCopy() {
			check = h.checkNextBatch(ctx, check)
		}
		t.startCheck(check)
	}
	return h, nil
}

// checkServer returns an error if the table is on a server that can evict it. It also sets t.serverLimit.
func (t *table) checkServer(ctx context.Context) error {
	if t.home.Remote == nil || t.readsCopy() {
		return nil
	}
	server, err := evictable.Ask(ctx, t.home, "EVAL_RO", t.storage.Name())
	if err != nil {
		return err
	}
	t.serverLimit = server.MaxMemory
	if slices.Contains(t.types.accepted, evictable.Accept) {
		return nil
	}
	return server.Err()
}

func checkIndexes(indexes []*index) error {
	for i, x := range indexes {
		switch {
		case x == nil:
			return errorf(store.ErrOptions, "index %d is nil, or does not come from NewIndex", i+1)
		case x.err != nil:
			return x.err
		case x.name == "" || !utf8.ValidString(x.name):
			return errorf(store.ErrOptions, "the name of index %d is empty or not UTF-8", i+1)
		case slices.ContainsFunc(indexes[:i], func(other *index) bool { return other.name == x.name }):
			return errorf(store.ErrOptions, "two indexes have the name %q", x.name)
		}
	}
	return nil
}
