package scheduling

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Limits lists the default limit, the limits of all users, and those of the projects that have any.
func (s *Handlers) Limits(w http.ResponseWriter, r *http.Request) error {
	return handler.Answer(w, http.StatusOK, api.LimitsAnswer{Limits: s.limitTable(r, nil)})
}

// limitTable returns the rows of all users and projects with their current usage, or only the row
// of one subject.
func (s *Handlers) limitTable(r *http.Request, only *fsm.Subject) []api.Limit {
	v := s.View(r)
	used := v.GPUsInUse()
	waiting := v.WaitingNow()
	roles := s.roles(v)
	subjects := map[fsm.Subject]bool{{}: true}
	for l := range v.Limits() {
		subjects[l.Subject] = true
	}
	for user := range roles {
		subjects[fsm.Subject{User: user}] = true
	}
	for _, counted := range []map[fsm.Subject]int64{used, waiting} {
		for subject := range counted {
			if subject.User != "" {
				subjects[subject] = true
			}
		}
	}
	rows := []api.Limit{}
	disks := v.Disks()
	for subject := range disks { // files outlast their owner's runs and tokens
		if subject.User != "" {
			subjects[subject] = true
		}
	}
	if only != nil {
		subjects = map[fsm.Subject]bool{*only: true}
	}
	for subject := range subjects {
		if v.HidesProject(subject.Project) {
			continue
		}
		row := limitRow(v, subject)
		row.Urgent = row.Urgent || roles[subject.User] == fsm.Admin
		row.High = row.High || row.Urgent
		if !row.Everyone {
			row.GPUs.Used, row.Waiting.Used = new(used[subject]), new(waiting[subject])
			row.Disk.Used = new(int64(disks[subject].Total()))
			row.DiskParts = api.DiskParts(disks[subject])
		}
		rows = append(rows, row)
	}
	slices.SortFunc(rows, func(a, b api.Limit) int {
		return cmp.Or(cmp.Compare(a.Project, b.Project), cmp.Compare(a.User, b.User))
	})
	return rows
}

// limitRow returns the effective limits of a subject, without usage.
func limitRow(v fsm.View, subject fsm.Subject) api.Limit {
	in := v.LimitsOf(subject)
	row := api.Limit{Everyone: subject == fsm.Subject{}, User: subject.User, Project: subject.Project, Urgent: in.Urgent, High: in.High, Set: []string{}}
	for _, f := range []struct {
		of *api.LimitOf
		in fsm.Bound
	}{{&row.GPUs, in.GPUs}, {&row.Waiting, in.Waiting}, {&row.Disk, in.Disk}} {
		if f.in.Most != fsm.Unlimited {
			f.of.Limit = new(f.in.Most)
		}
	}
	if l := v.Limit(subject); l != nil {
		for _, f := range []struct {
			name string
			set  bool
		}{{fsm.LimitGPUs, l.GPUs != nil}, {fsm.LimitWaiting, l.Waiting != nil}, {fsm.LimitDisk, l.Disk != nil}, {fsm.LimitUrgent, l.Urgent != nil}, {fsm.LimitHigh, l.High != nil}} {
			if f.set {
				row.Set = append(row.Set, f.name)
			}
		}
	}
	return row
}

// roles returns the highest role of every user who has a token, a session or an invitation.
func (s *Handlers) roles(v fsm.View) map[string]fsm.Role {
	roles := map[string]fsm.Role{}
	now := s.Cluster.Now()
	for a := range v.AllAccess() {
		if a.Kind != fsm.AccessJoin && !a.Expired(now) && (roles[a.User] == "" || a.Role.Allows(roles[a.User])) {
			roles[a.User] = a.Role
		}
	}
	return roles
}

func (s *Handlers) PatchLimit(w http.ResponseWriter, r *http.Request, q api.LimitPatch) error {
	subject, err := limitSubject(q.Everyone, q.User, q.Project)
	if err != nil {
		return err
	}
	c := &fsm.SetLimit{Limit: fsm.Limit{Subject: subject, GPUs: q.GPUs, Waiting: q.Waiting, Disk: q.Disk, Urgent: q.Urgent, High: q.High}, Unset: q.Unset}
	if q.GPUs == nil && q.Waiting == nil && q.Disk == nil && q.Urgent == nil && q.High == nil && len(q.Unset) == 0 {
		return api.NewError(http.StatusBadRequest, message.New("api.no_change"), message.New("api.limit_fields"))
	}
	if _, err := s.CommitAndApply(w, r, c); err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, s.limitTable(r, &subject)[0])
}

func (s *Handlers) RemoveLimit(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	everyone, _ := strconv.ParseBool(q.Get("everyone")) // invalid values were already rejected
	subject, err := limitSubject(everyone, q.Get("user"), q.Get("project"))
	if err != nil {
		return err
	}
	if _, err := s.Commit(w, r, &fsm.SetLimit{Limit: fsm.Limit{Subject: subject}, Unset: fsm.LimitFields()}); err != nil {
		return err
	}
	return handler.Done(w, message.New("api.limit_removed", "limit", subject.Whose()))
}

// limitSubject returns the subject of a limit. A forgotten name must not change the limit for
// everyone.
func limitSubject(everyone bool, user, project string) (fsm.Subject, error) {
	named := 0
	for _, given := range []bool{everyone, user != "", project != ""} {
		if given {
			named++
		}
	}
	if named != 1 {
		return fsm.Subject{}, api.NewError(http.StatusBadRequest, message.New("api.limit_of_whom"))
	}
	for field, text := range map[string]string{"user": user, "project": project} {
		if err := handler.CheckText(field, text, api.MaxName); err != nil {
			return fsm.Subject{}, err
		}
	}
	return fsm.Subject{User: user, Project: project}, nil
}
