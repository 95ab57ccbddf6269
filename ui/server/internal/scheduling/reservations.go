package scheduling

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// maxReservationNote is the maximum length of a reservation's note, in bytes.
const maxReservationNote = 500

func (s *Handlers) ListReservations(w http.ResponseWriter, r *http.Request) error {
	return handler.Answer(w, http.StatusOK, api.ReservationsAnswer{Reservations: s.reservations(r)})
}

func (s *Handlers) reservations(r *http.Request) []api.Reservation {
	v := s.Cluster.State().View()
	list := []api.Reservation{}
	now := s.NowOf(v)
	for _, open := range present.OpenReservations(v, now) {
		list = append(list, present.Reservation(v, open, now, s.Live.Outlook(r.Context()).Ends))
	}
	return list
}

func (s *Handlers) Reserve(w http.ResponseWriter, r *http.Request, q api.ReserveRequest) error {
	c, err := reserveCommand(s.View(r), handler.CallerOf(r), q)
	if err != nil {
		return err
	}
	res, err := s.CommitAndApply(w, r, c)
	if err != nil {
		return err
	}
	v := s.Cluster.State().View()
	made := v.Reservation(res.Reservation)
	if made == nil { // a repeated request; since cancelled
		return noReservation(res.Reservation)
	}
	out := api.Reserved{Reservation: present.Reservation(v, made, s.NowOf(v), s.Live.Outlook(r.Context()).Ends), Warnings: []api.Problem{}}
	if c.For != "" && c.For != made.By && !v.Knows(c.For) {
		out.Warnings = append(out.Warnings, api.NewProblem("", message.New("api.reserved_for_unknown", "user", c.For), message.New("api.reserve_again", "reservation", made.ID)))
	}
	if len(out.Preempts) > 0 {
		out.Warnings = append(out.Warnings, api.NewProblem("", message.New("api.reservation_preempts", "experiments", out.Preempts)))
	}
	if len(out.Overlaps) > 0 {
		out.Warnings = append(out.Warnings, api.NewProblem("", message.New("api.reservation_overlapped", "experiments", out.Overlaps), message.New("api.reservation_ask_owners")))
	}
	return handler.Answer(w, http.StatusCreated, out)
}

// reserveCommand builds the command for a request and checks the caller's permissions. The state
// machine checks the times.
func reserveCommand(v fsm.View, who handler.Caller, q api.ReserveRequest) (*fsm.Reserve, error) {
	c := &fsm.Reserve{To: q.To.UTC(), Note: q.Note}
	if q.From != nil {
		c.From = q.From.UTC()
	}
	if !q.Maintenance {
		c.For = cmp.Or(*handler.NFC(&q.For), who.User)
	}
	switch {
	case q.Maintenance && q.For != "", q.To.IsZero():
		return nil, api.NewError(http.StatusBadRequest, message.New("api.reserve_fields"))
	case !handler.MayPassOthers(v, who):
		return nil, api.NewError(http.StatusForbidden, message.New("api.reserve_refused"), message.New("api.reserve_ask"))
	case c.For != who.User && !who.Role.Allows(fsm.Admin):
		return nil, api.NewError(http.StatusForbidden, message.New("api.reserve_only_own"), message.New("api.reserve_ask"))
	}
	if err := cmp.Or(handler.CheckText("for", c.For, api.MaxName), handler.CheckText("note", c.Note, maxReservationNote)); err != nil {
		return nil, err
	}
	for _, name := range q.Nodes {
		n := v.FindNode(name)
		if n == nil {
			return nil, api.NewError(http.StatusNotFound, message.New("api.machine_not_found", "node", message.Clip(name, 100)), message.New("api.list_machines"))
		}
		if !slices.Contains(c.Nodes, n.ID) {
			c.Nodes = append(c.Nodes, n.ID)
		}
	}
	return c, nil
}

func (s *Handlers) Unreserve(w http.ResponseWriter, r *http.Request) error {
	word := handler.PathValue(r, "id")
	id, err := strconv.ParseUint(word, 10, 64)
	if err != nil {
		return noReservation(message.Clip(word, 50))
	}
	if v, who := s.View(r), handler.CallerOf(r); !who.Role.Allows(fsm.Admin) {
		switch old := v.Reservation(id); {
		case old == nil && v.Answered(who.User, r.Header.Get(api.HeaderKey)):
			// A repeated request gets its original result.
		case old == nil: // reject here: the leader may have one unseen by this node
			return noReservation(id)
		case old.By != who.User && !old.IsFor(who.User):
			return api.NewError(http.StatusForbidden, message.New("api.unreserve_refused", "reservation", old.Name(), "user", old.By))
		}
	}
	if _, err := s.Commit(w, r, &fsm.Unreserve{ID: id}); err != nil {
		return err
	}
	return handler.Done(w, message.New("api.unreserved", "reservation", id))
}

func noReservation(id any) error {
	return api.NewError(http.StatusNotFound, message.New("state.reservation_not_found", "reservation", id))
}
