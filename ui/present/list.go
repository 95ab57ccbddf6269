package present

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Page size limits for a list.
const (
	DefaultLimit = 50
	MaxLimit     = 10_000
)

// Query is a QueueQuery with its search parsed.
type Query struct {
	api.QueueQuery
	ids          map[uint64]bool // nil for all
	terms        []term
	clock        clock
	since, until *time.Time
}

// ParseQuery parses the query parameters of a list. The user "me" means the caller, and -7d
// means seven days before now.
func ParseQuery(v url.Values, caller string, now time.Time) (Query, error) {
	q := Query{clock: clock{now: now}, QueueQuery: api.QueueQuery{
		Project: v.Get("project"), User: v.Get("user"), Node: v.Get("node"), Name: v.Get("name"), Text: v.Get("text"),
		Sort: cmp.Or(v.Get("sort"), "-id"), Cursor: v.Get("cursor"), Limit: DefaultLimit,
	}}
	if q.User == api.Myself {
		q.User = caller
	}
	var err error
	if q.clock.zone, err = zoneOf(v.Get("zone")); err != nil {
		return q, err
	}
	if q.since, err = q.clock.moment("since", v.Get("since")); err != nil {
		return q, err
	}
	if q.until, err = q.clock.moment("until", v.Get("until")); err != nil {
		return q, err
	}
	if q.terms, err = parseSearch(v.Get("text"), caller, q.clock); err != nil {
		return q, err
	}
	if q.Status, err = parseStatuses(v["status"]); err != nil {
		return q, err
	}
	if _, ok := New(fsm.View{}).sortKey(q.Sort); !ok {
		return q, api.NewError(http.StatusBadRequest, message.New("api.sort_unknown", "sort", message.Clip(q.Sort, 50)), message.New("api.sorts", "sorts", strings.Join(SortWords(), ", ")))
	}
	if text := v.Get("limit"); text != "" {
		if q.Limit, err = strconv.Atoi(text); err != nil || q.Limit < 1 || q.Limit > MaxLimit {
			return q, api.NewError(http.StatusBadRequest, message.New("api.number_out_of_range", "field", "limit", "min", 1, "max", MaxLimit), message.New("api.next_page"))
		}
	}
	if text := v.Get("sweep"); text != "" {
		if q.Sweep, err = strconv.ParseUint(text, 10, 64); err != nil {
			return q, api.NewError(http.StatusBadRequest, message.New("api.sweep_invalid"))
		}
	}
	return q, nil
}

// Restrict limits q to the given experiments, unless there are none.
func (q *Query) Restrict(ids []uint64) {
	if len(ids) > 0 {
		q.ids = make(map[uint64]bool, len(ids))
	}
	for _, id := range ids {
		q.ids[id] = true
	}
}

// HasSearch reports whether the text of q has a term. Spaces and empty quotes are none.
func (q *Query) HasSearch() bool { return len(q.terms) > 0 }

// HasStatus reports whether q selects experiments with the status s.
func (q *Query) HasStatus(s fsm.Status) bool {
	return len(q.Status) == 0 || slices.Contains(q.Status, s)
}

func parseStatuses(words []string) ([]fsm.Status, error) {
	var out []fsm.Status
	for _, word := range words {
		for one := range strings.SplitSeq(word, ",") {
			if one == "" {
				continue
			}
			s := fsm.Status(one)
			if !slices.Contains(fsm.Statuses(), s) {
				return nil, api.NewError(http.StatusBadRequest, message.New("api.status_unknown", "status", message.Clip(one, 50)), message.New("api.statuses", "statuses", fmt.Sprint(fsm.Statuses())))
			}
			out = append(out, s)
		}
	}
	return out, nil
}

// Queue returns one page of the experiments that a query selects.
func (s *Presenter) Queue(q Query) (api.Queue, error) {
	after, err := decodeCursor(q.Cursor, q.Sort)
	if err != nil {
		return api.Queue{}, err
	}
	s.follow(after)
	rows, counts, paused := s.find(q)
	rows, next := page(rows, q, after)
	out := api.Queue{Experiments: make([]api.Experiment, 0, len(rows)), Next: next, Counts: counts, Paused: paused, Since: q.since, Until: q.until}
	for _, row := range rows {
		x := s.Experiment(row.e)
		if key, is := strings.CutPrefix(strings.TrimPrefix(q.Sort, "-"), "params."); is {
			x.SortValue = ParamText(s.param(row.e, key))
		}
		out.Experiments = append(out.Experiments, x)
	}
	return out, nil
}

// row is an experiment with its sort key. Keys are compared bytewise, and the ID breaks ties.
type row struct {
	e   *fsm.Experiment
	key string
}

// find scans all experiments once. It returns the matching ones, and the count per status of those
// that match if the status filter is ignored, and how many of those are paused.
func (s *Presenter) find(q Query) (rows []row, counts map[fsm.Status]int, paused int) {
	counts = map[fsm.Status]int{}
	for _, st := range fsm.Statuses() {
		counts[st] = 0
	}
	key, _ := s.sortKey(q.Sort)
	node := q.Node
	if n := s.View.FindNode(q.Node); node != "" && n != nil {
		node = n.ID
	}
	for e := range s.View.Experiments() {
		if !s.Matches(e, q, node) {
			continue
		}
		counts[e.Status]++
		if e.IsPaused() {
			paused++
		}
		if q.HasStatus(e.Status) {
			rows = append(rows, row{e: e, key: key(e)})
		}
	}
	return rows, counts, paused
}

// Matches reports whether a query selects an experiment, ignoring the status. node is the ID of the
// machine that the query filters by.
func (s *Presenter) Matches(e *fsm.Experiment, q Query, node string) bool {
	isOfOtherProject := q.Project != "" && e.Project != q.Project
	isOfOtherUser := q.User != "" && e.User != q.User
	isOfOtherSweep := q.Sweep != 0 && e.Batch != q.Sweep
	if isOfOtherProject || isOfOtherUser || isOfOtherSweep || !q.during(e) {
		return false
	}
	if q.ids != nil && !q.ids[e.ID] {
		return false
	}
	if q.Name != "" && s.Name(e) != q.Name {
		return false
	}
	if node != "" {
		if a := s.ranIn(e); a == nil || a.On(node) == nil {
			return false
		}
	}
	return s.found(e, q.terms) || len(s.foundTrainings(e, q.terms)) > 0
}

// page sorts the rows, drops those up to the cursor, and truncates the rest at the limit.
func page(rows []row, q Query, after *cursor) ([]row, string) {
	turn := 1
	if strings.HasPrefix(q.Sort, "-") {
		turn = -1
	}
	order := func(key string, id uint64, b row) int {
		return turn * cmp.Or(strings.Compare(key, b.key), cmp.Compare(id, b.e.ID))
	}
	if after != nil {
		rows = slices.DeleteFunc(rows, func(b row) bool { return order(after.Key, after.ID, b) >= 0 })
	}
	if turn < 0 {
		slices.Reverse(rows) // most keys increase with the ID
	}
	rows = smallest(rows, q.Limit+1, func(a, b row) int { return order(a.key, a.e.ID, b) })
	if len(rows) <= q.Limit {
		return rows, ""
	}
	rows = rows[:q.Limit]
	last := rows[len(rows)-1]
	return rows, cursor{Sort: q.Sort, Key: last.key, ID: last.e.ID}.encode()
}

// smallest returns the first n rows in sorted order, overwriting rows. For a page of a long list,
// most rows are compared only once.
func smallest(rows []row, n int, order func(a, b row) int) []row {
	kept := rows[:0]
	cut := false
	for _, r := range rows {
		if cut && order(r, kept[n-1]) > 0 {
			continue
		}
		kept = append(kept, r)
		if len(kept) == 2*n {
			slices.SortFunc(kept, order)
			kept = kept[:n]
			cut = true
		}
	}
	slices.SortFunc(kept, order)
	return kept[:min(n, len(kept))]
}

// cursor marks the start of the next page: after the row with this key and ID, in this sort order.
type cursor struct {
	Sort string `json:"s"`
	Key  string `json:"k,omitempty"`
	ID   uint64 `json:"i"`
}

const maxCursor = 2048

func (c cursor) encode() string {
	data, err := json.Marshal(c)
	if err != nil {
		return "" // encoding strings and a number cannot fail
	}
	return base64.RawURLEncoding.EncodeToString(data)
}

// decodeCursor decodes a cursor that was issued for the same sort order. A nil result means the
// first page.
func decodeCursor(text, sort string) (*cursor, error) {
	if text == "" {
		return nil, nil
	}
	c, err := parseCursor(text)
	if err != nil {
		return nil, BadCursor()
	}
	if c.Sort != sort {
		return nil, api.NewError(http.StatusBadRequest, message.New("api.cursor_of_other_order"), message.New("api.next_cursor"))
	}
	return c, nil
}

// BadCursor returns the error for a cursor that no list has issued.
func BadCursor() *api.Error {
	return api.NewError(http.StatusBadRequest, message.New("api.cursor_unknown"), message.New("api.next_cursor"))
}

var errBadCursor = errors.New("invalid cursor")

func parseCursor(text string) (*cursor, error) {
	if len(text) > maxCursor {
		return nil, errBadCursor
	}
	data, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil {
		return nil, errBadCursor
	}
	c := &cursor{}
	if err := json.Unmarshal(data, c); err != nil {
		return nil, errBadCursor
	}
	return c, nil
}
