package debug

import (
	"net/url"
	"strconv"
	"strings"
)

// A pager has the links to the other pages of a list. A link is "" if the page does not exist or its start is unknown.
type pager struct{ First, Previous, Next, Last string }

// maxTrail is the number of pages by which a scan can go back. It limits the length of an address.
const maxTrail = 200

// A trail has the cursors of the pages that have led to a page of a scan, the latest last. A scan cannot run backward,
// so the page's address carries them.
type trail []uint64

func parseTrail(q url.Values) (t trail, _ error) {
	if !q.Has("trail") {
		return nil, nil
	}
	for s := range strings.SplitSeq(q.Get("trail"), ".") {
		cursor, err := strconv.ParseUint(s, 36, 64)
		if err != nil || len(t) == maxTrail {
			return nil, badParameter("trail")
		}
		t = append(t, cursor)
	}
	return t, nil
}

// query returns the parameter that adds t to an address.
func (t trail) query() string {
	if len(t) == 0 {
		return ""
	}
	var cursors []string
	for _, cursor := range t[max(len(t)-maxTrail, 0):] {
		cursors = append(cursors, strconv.FormatUint(cursor, 36))
	}
	return "&trail=" + strings.Join(cursors, ".")
}

// pager returns the links for the page of a scan from one cursor to the next. link returns the address for a cursor.
func (t trail) pager(from, next uint64, link func(cursor uint64) string) (p pager) {
	if from != 0 {
		p.First = link(0)
	}
	if last := len(t) - 1; last >= 0 {
		p.Previous = link(t[last]) + t[:last].query()
	}
	if next != 0 {
		p.Next = link(next) + append(t, from).query()
	}
	return p
}

// indexPager returns the links for the page of a list from one index to the next, which is 0 after the last page.
// A page has size elements. link returns the address for an index.
func indexPager(from, next, size uint64, link func(index uint64) string) (p pager) {
	if from > 0 {
		p.First = link(0)
		p.Previous = link(from - min(from, size))
	}
	if next > 0 {
		p.Next = link(next)
	}
	return p
}
