package dump

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// skipCounts counts the data that is skipped when JSON is imported.
type skipCounts struct {
	rdb.Report
	fields  int64
	pending int64
}

// readLines imports the JSON records in text into s, and reports any skipped data.
func (o *Options) readLines(ctx context.Context, s *store.Store, text io.Reader) error {
	in := NewParser(text)
	var left skipCounts
	for {
		l, at, err := in.next()
		switch {
		case err == io.EOF:
			o.noteSkipped(left.Report)
			o.noteCount(left.fields, "expired fields")
			o.noteCount(left.pending, "pending messages whose entries are deleted")
			return nil
		case at == 0:
			return err
		case err == nil && l.Key == nil:
			err = errors.New(`missing "key"`)
		case err == nil:
			err = o.put(ctx, s, l, &left)
		}
		switch {
		case err != nil && l.Key != nil:
			return fmt.Errorf("line %d, key %q: %w", at, *l.Key, err)
		case err != nil:
			return fmt.Errorf("line %d: %w", at, err)
		}
	}
}

// put creates in s the key that the JSON record l describes. If the key is expired or empty, put counts it in
// skipped instead.
func (o *Options) put(ctx context.Context, s *store.Store, l record, skipped *skipCounts) error {
	if l.DB < 0 || l.DB >= file.NumDatabases(s) {
		return fmt.Errorf("%w: the input uses database %d, but the store has only %d", store.ErrDB, l.DB, file.NumDatabases(s))
	}
	if l.Expires != nil && l.Expires.Before(time.Now()) {
		skipped.Expired++
		return nil // as when loading an RDB file
	}
	in := s.Select(l.DB)
	key := string(*l.Key)
	if n, err := in.Exists(ctx, key); err != nil || n > 0 {
		return errors.Join(err, errors.New("duplicate key"))
	}
	if err := putValue(ctx, in, key, l, skipped); err != nil {
		return err
	}
	if n, err := in.Exists(ctx, key); err != nil || n == 0 {
		skipped.Empty++
		return err
	}
	if l.Expires == nil {
		return nil
	}
	_, err := in.ExpireAt(ctx, key, l.Expires.Time)
	return err
}

func putValue(ctx context.Context, in *store.Store, key string, l record, left *skipCounts) error {
	switch l.Type {
	case store.StringType:
		var v text
		if err := decode(l.Value, &v); err != nil {
			return err
		}
		return types.NewString[text](in, key).Set(ctx, v)
	case store.ListType, store.SetType:
		return putElements(ctx, in, key, l.Type, l.Value)
	case store.HashType:
		return putFields(ctx, types.NewHash[text, text](in, key), l.Value, left)
	case store.ZSetType:
		return putScores(ctx, types.NewZSet[text](in, key), l.Value)
	case store.StreamType:
		return putStream(ctx, in, l.DB, key, l.Value, left)
	case store.JSONType:
		if l.Value == nil {
			return errors.New("missing value")
		}
		return types.NewDocument[json.RawMessage](in, key).Set(ctx, l.Value)
	case store.BloomType:
		return putFilter(ctx, in, key, l.Value)
	}
	return fmt.Errorf("unknown type %q", l.Type)
}

func putFilter(ctx context.Context, in *store.Store, key string, value json.RawMessage) error {
	var f filter
	if err := decode(value, &f); err != nil {
		return err
	}
	if v, err := rdb.ReadPayload(f.Dump); err != nil || store.Type(v.Kind.String()) != store.BloomType {
		return errors.New(`invalid value: "dump" is not the DUMP payload of a Bloom filter`)
	}
	return in.RestoreKey(ctx, key, f.Dump, store.RestoreOptions{})
}

// decode unmarshals value into v. A missing or null value is an error.
func decode(value json.RawMessage, v any) error {
	if value == nil || value[0] == 'n' {
		return errors.New("missing or null value")
	}
	if err := unmarshal(value, v); err != nil {
		return fmt.Errorf("invalid value: %w", err)
	}
	return nil
}

func putElements(ctx context.Context, in *store.Store, key string, kind store.Type, value json.RawMessage) error {
	var v []text
	err := decode(value, &v)
	switch {
	case err != nil || len(v) == 0:
	case kind == store.ListType:
		_, err = types.NewList[text](in, key).PushBack(ctx, v...)
	default:
		_, err = types.NewSet[text](in, key).Add(ctx, v...)
	}
	return err
}

func putFields(ctx context.Context, h types.Hash[text, text], value json.RawMessage, left *skipCounts) error {
	var v [][]json.RawMessage
	if err := decode(value, &v); err != nil {
		return err
	}
	for _, entry := range v {
		if len(entry) < 2 || len(entry) > 3 {
			return errors.New("a hash field must be [name, value] or [name, value, time]")
		}
		var name, value text
		var due timestamp
		err := errors.Join(decode(entry[0], &name), decode(entry[1], &value))
		if err == nil && len(entry) == 3 {
			err = decode(entry[2], &due)
		}
		if err == nil {
			err = putField(ctx, h, name, value, due.Time, left)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// putField sets a hash field that expires at expiresAt, or never if expiresAt is zero. It skips and counts a field
// that has already expired.
func putField(ctx context.Context, h types.Hash[text, text], name, value text, expiresAt time.Time, left *skipCounts) error {
	if !expiresAt.IsZero() && expiresAt.Before(time.Now()) {
		left.fields++
		return nil
	}
	added, err := h.Set(ctx, name, value)
	if err == nil && !added {
		err = fmt.Errorf("duplicate field %q", name)
	}
	if err == nil && !expiresAt.IsZero() {
		_, err = h.ExpireFieldsAt(ctx, expiresAt, store.Always, name)
	}
	return err
}

func putScores(ctx context.Context, z types.ZSet[text], value json.RawMessage) error {
	var v [][]text
	if err := decode(value, &v); err != nil {
		return err
	}
	for _, entry := range v {
		if len(entry) != 2 {
			return errors.New("a sorted set member must be [name, score]")
		}
		score, err := strconv.ParseFloat(string(entry[1]), 64)
		if err != nil {
			return fmt.Errorf("invalid score of member %q: %w", entry[0], err)
		}
		added, err := z.Add(ctx, entry[0], score)
		if err == nil && !added {
			err = fmt.Errorf("duplicate member %q", entry[0])
		}
		if err != nil {
			return err
		}
	}
	return nil
}
