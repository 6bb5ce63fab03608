package types_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// A String can hold a value of any type. For a struct, the exported fields are stored.
func ExampleString() {
	type user struct {
		Name string
		Age  int
	}
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	ada := types.NewString[user](s, "user:1")
	if err := ada.Set(ctx, user{"Ada", 36}); err != nil {
		fmt.Println(err)
		return
	}
	u, ok, err := ada.Get(ctx)
	fmt.Println(u.Name, u.Age, ok, err)

	_, ok, err = types.NewString[user](s, "user:2").Get(ctx)
	fmt.Println(ok, err) // a missing key is not an error
	// Output:
	// Ada 36 true <nil>
	// false <nil>
}

// This example acquires a lock that expires after a minute, like SET with NX and EX.
func ExampleString_SetWith() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	lock := types.NewString[string](s, "lock:report")
	o := types.SetOptions{If: types.IfAbsent, Expiry: types.After(time.Minute)}
	for _, who := range []string{"ada", "bob"} {
		mine, err := lock.SetWith(ctx, who, o)
		fmt.Println(who, mine, err)
	}
	// Output:
	// ada true <nil>
	// bob false <nil>
}

// Update reads, changes and writes a value atomically.
func ExampleString_Update() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	path := types.NewString[string](s, "session:7:path")
	if err := path.SetFor(ctx, "/shop", time.Hour); err != nil {
		fmt.Println(err)
		return
	}
	err := path.Update(ctx, func(p *string) error {
		*p += "/cart"
		return nil
	})
	fmt.Println(err)
	fmt.Println(path.Get(ctx))
	// Output:
	// <nil>
	// /shop/cart true <nil>
}

// An error from the function leaves the field as it is.
func ExampleHash_Update() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	stock := types.NewHash[string, int](s, "stock")
	if _, err := stock.Set(ctx, "apples", 1); err != nil {
		fmt.Println(err)
		return
	}
	sell := func(n *int) error {
		if *n == 0 {
			return errors.New("sold out")
		}
		*n--
		return nil
	}
	fmt.Println(stock.Update(ctx, "apples", sell))
	fmt.Println(stock.Update(ctx, "apples", sell))
	// Output:
	// <nil>
	// sold out
}

// A Counter is an integer that goroutines can increment concurrently.
func ExampleCounter() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	visits := types.NewCounter(s, "visits")
	if _, err := visits.Incr(ctx); err != nil {
		fmt.Println(err)
		return
	}
	n, err := visits.Add(ctx, 10)
	fmt.Println(n, err)
	// Output: 11 <nil>
}

// This example keeps one bit per visitor ID and finds the visitors who came on both days.
func ExampleBitmap() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	monday, tuesday := types.NewBitmap(s, "monday"), types.NewBitmap(s, "tuesday")
	for _, day := range []struct {
		seen     types.Bitmap
		visitors []int64
	}{{monday, []int64{3, 5, 1000}}, {tuesday, []int64{5, 8, 1000}}} {
		for _, id := range day.visitors {
			if _, err := day.seen.SetBit(ctx, id, true); err != nil {
				fmt.Println(err)
				return
			}
		}
	}
	both := types.NewBitmap(s, "both")
	if err := both.And(ctx, monday, tuesday); err != nil {
		fmt.Println(err)
		return
	}
	for id, ok, err := both.NextSet(ctx, 0); ok; id, ok, err = both.NextSet(ctx, id+1) {
		fmt.Println(id, err)
	}
	// Output:
	// 5 <nil>
	// 1000 <nil>
}

// This example stores each player's level, from 0 to 15, in four bits. Additions saturate instead of wrapping
// around.
func ExampleBitField() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	levels := types.NewBitmap(s, "levels")
	level := func(player int64) types.BitField { return levels.Uint(player*4, 4).Saturating() }
	fmt.Println(level(7).Add(ctx, 12))
	fmt.Println(level(7).Add(ctx, 12))
	fmt.Println(level(8).Get(ctx))
	// Output:
	// 12 <nil>
	// 15 <nil>
	// 0 <nil>
}

// This example estimates the number of distinct visitors without storing their names.
func ExampleHyperLogLog() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	monday := types.NewHyperLogLog[string](s, "{visitors}:monday") // on several shards, CountUnion needs one hash tag
	tuesday := types.NewHyperLogLog[string](s, "{visitors}:tuesday")
	if _, err := monday.Add(ctx, "ada", "bob", "ada"); err != nil {
		fmt.Println(err)
		return
	}
	if _, err := tuesday.Add(ctx, "bob", "eve"); err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(monday.Count(ctx))
	fmt.Println(monday.CountUnion(ctx, tuesday))
	// Output:
	// 2 <nil>
	// 3 <nil>
}

// This example uses a List as a FIFO queue.
func ExampleList() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	jobs := types.NewList[string](s, "jobs")
	if _, err := jobs.PushBack(ctx, "sweep", "paint", "sell"); err != nil {
		fmt.Println(err)
		return
	}
	job, ok, err := jobs.PopFront(ctx)
	fmt.Println(job, ok, err)
	rest, err := jobs.Range(ctx, 0, -1)
	fmt.Println(rest, err)
	// Output:
	// sweep true <nil>
	// [paint sell] <nil>
}

// This example retains the three latest searches.
func ExampleList_PushBackCapped() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	searches := types.NewList[string](s, "searches")
	fmt.Println(searches.PushBackCapped(ctx, 3, "tea", "milk"))
	fmt.Println(searches.PushBackCapped(ctx, 3, "bread", "jam"))
	fmt.Println(searches.Range(ctx, 0, -1))
	// Output:
	// 2 <nil>
	// 3 <nil>
	// [milk bread jam] <nil>
}

// This example shows a worker that blocks until a job is available.
func ExampleList_WaitPopFront() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()
	jobs := types.NewList[string](s, "jobs")

	go func() {
		if _, err := jobs.PushBack(ctx, "sweep"); err != nil {
			fmt.Println(err)
		}
	}()
	job, err := jobs.WaitPopFront(ctx)
	fmt.Println(job, err)
	// Output: sweep <nil>
}

// This example intersects two sets to find the interests that two users share.
func ExampleSet() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	ada := types.NewSet[string](s, "{likes}:ada") // on several shards, Inter needs one hash tag
	bob := types.NewSet[string](s, "{likes}:bob")
	if _, err := ada.Add(ctx, "tea", "chess", "maps"); err != nil {
		fmt.Println(err)
		return
	}
	if _, err := bob.Add(ctx, "chess", "kites"); err != nil {
		fmt.Println(err)
		return
	}
	both, err := ada.Inter(ctx, bob)
	fmt.Println(both, err)
	// Output: [chess] <nil>
}

// This example keeps a leaderboard and prints the top two players.
func ExampleZSet() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	board := types.NewZSet[string](s, "points")
	players := []types.Scored[string]{{Member: "ada", Score: 40}, {Member: "bob", Score: 25}, {Member: "eve", Score: 10}}
	if _, err := board.AddMany(ctx, players...); err != nil {
		fmt.Println(err)
		return
	}
	if _, err := board.Incr(ctx, "bob", 20); err != nil {
		fmt.Println(err)
		return
	}
	best, err := board.Range(ctx, types.ByRank(0, 1).Reverse())
	fmt.Println(best, err)
	// Output: [{bob 45} {ada 40}] <nil>
}

// This example finds the cities within 200 km of a point, nearest first.
func ExampleGeo() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	cities := types.NewGeo[string](s, "cities")
	_, err := cities.Add(ctx,
		types.Location[string]{Member: "Palermo", At: types.Point{Lon: 13.3614, Lat: 38.1156}},
		types.Location[string]{Member: "Catania", At: types.Point{Lon: 15.0873, Lat: 37.5027}},
		types.Location[string]{Member: "Paris", At: types.Point{Lon: 2.3522, Lat: 48.8566}})
	if err != nil {
		fmt.Println(err)
		return
	}
	etna := types.Point{Lon: 14.9934, Lat: 37.751}
	nearby, err := cities.Search(ctx, etna, types.Circle(200*types.Kilometer).Nearest(10))
	for _, city := range nearby {
		fmt.Printf("%s: %.0f km\n", city.Member, city.Distance/types.Kilometer)
	}
	fmt.Println(err)
	// Output:
	// Catania: 29 km
	// Palermo: 149 km
	// <nil>
}

// A Hash is a map whose fields can be read and written individually.
func ExampleHash() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	stock := types.NewHash[string, int](s, "stock")
	if _, err := stock.Set(ctx, "apples", 3); err != nil {
		fmt.Println(err)
		return
	}
	if _, err := stock.Add(ctx, "apples", 4); err != nil {
		fmt.Println(err)
		return
	}
	n, ok, err := stock.Get(ctx, "apples")
	fmt.Println(n, ok, err)
	// Output: 7 true <nil>
}

func ExampleStruct() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	type User struct {
		Name   string `redis:"name"`
		Email  string `redis:"email,omitempty"`
		Visits int    `redis:"visits"`
	}
	user := types.NewStruct[User](s, "user:7")
	if err := user.Set(ctx, User{Name: "Ada"}); err != nil {
		fmt.Println(err)
		return
	}
	if err := user.SetFields(ctx, User{Email: "ada@example.com"}, "email"); err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(user.Add(ctx, "visits", 1))
	fmt.Println(user.Get(ctx))
	// Output:
	// 1 <nil>
	// {Ada ada@example.com 1} true <nil>
}

// This example sets a TTL on one field of a hash. The other fields do not expire.
func ExampleHash_ExpireFields() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	session := types.NewHash[string, string](s, "session:7")
	if _, err := session.SetMany(ctx, types.Pair[string, string]{Key: "user", Value: "ada"}, types.Pair[string, string]{Key: "code", Value: "4711"}); err != nil {
		fmt.Println(err)
		return
	}
	results, err := session.ExpireFields(ctx, time.Minute, store.Always, "code", "other")
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(results[0] == types.FieldChanged, results[1] == types.FieldMissing)
	// Output: true true
}

// A Stream is an append-only log. Each reader can start at any entry ID.
func ExampleStream() {
	type visit struct{ Who, Page string }
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	visits := types.NewStream[visit](s, "visits")
	var ids []types.EntryID
	for _, v := range []visit{{"ada", "/"}, {"bob", "/"}, {"ada", "/maps"}, {"eve", "/"}} {
		id, err := visits.Add(ctx, v)
		if err != nil {
			fmt.Println(err)
			return
		}
		ids = append(ids, id)
	}
	first, err := visits.Range(ctx, types.EntryID{}, types.LastID, 1)
	fmt.Println(first[0].V, first[0].ID == ids[0], err)
	for visit, err := range visits.After(ctx, ids[1]) { // Follow would also wait for new entries
		fmt.Println(visit.V, err)
	}
	fmt.Println(visits.Trim(ctx, 1))
	// Output:
	// {ada /} true <nil>
	// {ada /maps} <nil>
	// {eve /} <nil>
	// 3 <nil>
}

// This example shows a reader that blocks until an entry is added.
func ExampleStream_Follow() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()
	news := types.NewStream[string](s, "news")

	go func() {
		if _, err := news.Add(ctx, "it rains"); err != nil {
			fmt.Println(err)
		}
	}()
	for item, err := range news.Follow(ctx, types.EntryID{}) {
		fmt.Println(item.V, err)
		break // or continue, to wait for the next entry
	}
	// Output: it rains <nil>
}

// A consumer group distributes messages among workers. Here, a message that is not acknowledged within a minute is
// delivered again, up to five deliveries in total.
func ExampleGroup() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	mails := types.NewStream[string](s, "mails")
	workers := mails.Group("workers").Retry(time.Minute, 5)
	if _, err := workers.Create(ctx, types.EntryID{}); err != nil {
		fmt.Println(err)
		return
	}
	if _, err := mails.Add(ctx, "Hello Ada"); err != nil {
		fmt.Println(err)
		return
	}
	for mail, err := range workers.Messages(ctx, "worker-1") {
		if err != nil {
			fmt.Println(err)
			return
		}
		fmt.Println(mail.V)
		done, err := mail.Ack(ctx)
		fmt.Println(done, err)
		break // or continue, to wait for the next message
	}
	// Output:
	// Hello Ada
	// true <nil>
}

// A Topic delivers each message to its current subscribers, both goroutines in this process and clients of the
// store's server.
func ExampleTopic() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()

	news := types.NewTopic[string](s, "news")
	heard := news.Subscribe(ctx) // receives messages published from now on
	go func() {
		for _, text := range []string{"it rains", "it pours"} {
			if _, err := news.Publish(ctx, text); err != nil {
				fmt.Println(err)
			}
		}
	}()
	for text, err := range heard {
		if errors.Is(err, store.ErrGap) {
			fmt.Println("too slow:", err)
			continue
		}
		fmt.Println(text, err)
		if text == "it pours" {
			break // leaving the loop unsubscribes
		}
	}
	// Output:
	// it rains <nil>
	// it pours <nil>
}
