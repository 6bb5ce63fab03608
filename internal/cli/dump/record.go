package dump

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// record is the JSON form of a key and its value:
//
//	{"key":"greeting","type":"string","value":"hello"}
//	{"db":1,"key":"jobs","type":"list","value":["a","b"],"expires":"2026-11-29T12:00:00Z"}
//	{"key":"user:1","type":"hash","value":[["name","Ada"],["token","x","2026-11-29T12:00:00Z"]]}
//	{"key":"scores","type":"zset","value":[["ada","37"],["grace","+Inf"]]}
//	{"key":"orders","type":"stream","value":{"entries":[["1-0","item","tea","pieces","2"]]}}
//	{"key":"user:2","type":"ReJSON-RL","value":{"name":"Grace","tags":[]}}
//	{"key":"seen","type":"MBbloom--","value":{"dump":"B4EwFuWiib74BAIC..."}}
//
// Set members, hash fields and sorted set members are sorted, so that equal values have equal records. Scores are
// strings, because JSON has no infinity. See stream.go for the other fields of a stream.
type record struct {
	DB      int             `json:"db,omitzero"`
	Key     *text           `json:"key"`
	Type    store.Type      `json:"type"`
	Value   json.RawMessage `json:"value,omitzero"`
	Expires *timestamp      `json:"expires,omitzero"`
}

// filter is the JSON form of a Bloom filter.
type filter struct {
	Dump []byte `json:"dump"` // the reply of DUMP
}

// readHeader returns the record for key without its value. ok is false if the key does not exist.
func readHeader(ctx context.Context, db int, in *store.Store, key string) (l record, ok bool, err error) {
	l = record{DB: db, Key: (*text)(&key)}
	l.Type, err = in.Type(ctx, key)
	if err != nil || l.Type == store.NoType {
		return l, false, err
	}
	at, expires, err := in.ExpireTime(ctx, key)
	if err != nil {
		return l, false, err
	}
	if expires {
		l.Expires = &timestamp{at}
	}
	return l, true, nil
}

// readRecord returns the record for key with its value. ok is false if the key does not exist.
func readRecord(ctx context.Context, db int, in *store.Store, key string) (l record, ok bool, err error) {
	l, ok, err = readHeader(ctx, db, in, key)
	if !ok {
		return l, false, err
	}
	v, err := valueOf(ctx, in, key, l)
	if err == nil {
		l.Value, err = console.Marshal(v)
	}
	return l, err == nil, err
}

// valueOf returns the value of key in the form that is marshaled into record.Value.
func valueOf(ctx context.Context, in *store.Store, key string, rec record) (any, error) {
	switch rec.Type {
	case store.StringType:
		v, _, err := types.NewString[text](in, key).Get(ctx)
		return v, err
	case store.ListType:
		return types.NewList[text](in, key).Range(ctx, 0, -1)
	case store.SetType:
		members := []text{}
		for m, err := range types.NewSet[text](in, key).All(ctx) {
			if err != nil {
				return nil, err
			}
			members = append(members, m)
		}
		slices.Sort(members)
		return slices.Compact(members), nil
	case store.HashType:
		return fieldsOf(ctx, types.NewHash[text, text](in, key))
	case store.ZSetType:
		return scoresOf(ctx, types.NewZSet[text](in, key))
	case store.StreamType:
		return streamOf(ctx, in, rec.DB, key)
	case store.JSONType:
		v, _, err := types.NewDocument[json.RawMessage](in, key).Get(ctx)
		return v, err
	case store.BloomType:
		payload, _, err := in.DumpKey(ctx, key)
		return filter{payload}, err
	}
	return nil, fmt.Errorf("cannot write key %q as JSON: unsupported type %s", key, rec.Type)
}

// fieldsOf returns the sorted fields of h, each as [name, value] or [name, value, expiration time].
func fieldsOf(ctx context.Context, h types.Hash[text, text]) (any, error) {
	pairs, err := h.Entries(ctx)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(pairs, func(a, b types.Pair[text, text]) int { return cmp.Compare(a.Key, b.Key) })
	fields := make([]text, 0, len(pairs))
	for _, p := range pairs {
		fields = append(fields, p.Key)
	}
	due, err := h.FieldExpireTimes(ctx, fields...)
	if err != nil {
		return nil, err
	}
	value := make([][]any, 0, len(pairs))
	for i, p := range pairs {
		entry := []any{p.Key, p.Value}
		if due[i].OK {
			entry = append(entry, timestamp{due[i].V})
		}
		value = append(value, entry)
	}
	return value, nil
}

// scoresOf returns the members of z as [member, score] pairs, ordered by score.
func scoresOf(ctx context.Context, z types.ZSet[text]) (any, error) {
	value := [][2]text{}
	for m, err := range z.All(ctx) {
		if err != nil {
			return nil, err
		}
		value = append(value, [2]text{m.Member, formatScore(m.Score)})
	}
	return value, nil
}

func formatScore(f float64) text {
	if math.IsInf(f, 0) {
		return text(fmt.Sprintf("%+v", f))
	}
	return text(strconv.FormatFloat(f, 'g', -1, 64))
}
