package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

// authoredCommand parses the script lines for reports and views. id=3 refers to an existing one.
func authoredCommand(verb string, a args) fsm.Command {
	id := uint64(a.number("id"))
	seen := uint64(a.number("seen"))
	admin := a.has("admin")
	switch verb {
	case "readers":
		return &fsm.SetReaders{Project: a.word(0), Add: a.list("add"), Public: a.has("public"), Admin: admin}
	case "report":
		c := &fsm.SaveReport{ID: id, Title: a.given("title"), Text: a.given("text"), Project: a.given("project"), Seen: seen, Admin: admin}
		if shared := a.given("shared"); shared != nil {
			c.Shared = ptr(*shared == "yes")
		}
		return c
	case "delete-report":
		return &fsm.DeleteReport{ID: id, Undo: a.has("undo"), Admin: admin}
	case "view":
		return &fsm.SaveView{ID: id, Name: a.named["name"], Page: a.named["page"], Query: a.named["query"], Project: a.named["project"], Seen: seen, Admin: admin}
	case "delete-view":
		return &fsm.DeleteView{ID: id, Admin: admin}
	}
	return nil
}

// authored lists reports and saved views.
func authored(v fsm.View) string {
	var b strings.Builder
	about := func(a fsm.Authored) string {
		return fmt.Sprintf("of %s, revision %d by %s +%s%s", a.Author, a.Revision, a.EditedBy, a.EditedAt.Sub(epoch), flags("project", a.Project))
	}
	for r := range v.Reports() {
		fmt.Fprintf(&b, "report %d %q %s%s\n", r.ID, r.Title, about(r.Authored), flags("text", r.Text, "shared", r.Shared, "deleted", r.Deleted()))
	}
	for s := range v.SavedViews() {
		fmt.Fprintf(&b, "view %d %q %s?%s %s\n", s.ID, s.Name, s.Page, s.Query, about(s.Authored))
	}
	return b.String()
}

func (d draws) authored() fsm.Command {
	id := uint64(d.pick("number", 3))
	seen := uint64(d.pick("seen", 3))
	admin := d.pick("admin", 4) == 0
	name := rapid.SampledFrom([]string{"best", "best", "주간", ""}).Draw(d.T, "name")
	project := rapid.SampledFrom([]string{"", "p"}).Draw(d.T, "project")
	switch d.pick("authored", 6) {
	case 0:
		return &fsm.DeleteReport{ID: id, Undo: d.pick("undo", 2) == 0, Admin: admin}
	case 1:
		return &fsm.DeleteView{ID: id, Admin: admin}
	case 2, 3:
		return &fsm.SaveView{ID: id, Name: name, Page: "/queue", Query: fmt.Sprint("sort=", d.pick("query", 3)), Project: project, Seen: seen, Admin: admin}
	}
	return &fsm.SaveReport{ID: id, Title: &name, Text: ptr(fmt.Sprint(d.pick("text", 100))), Project: &project, Shared: ptr(d.pick("shared", 2) == 0), Seen: seen, Admin: admin}
}

// I21: a report's text changes only through a save by a user who may edit it and who has seen or
// written the previous revision.
func TestNoSaveOverwritesWhatItsSenderHasNotSeen(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := foundedAs(t, fsm.Newest)
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			before := l.state.View()
			e := fsm.Entry{By: rapid.SampledFrom([]string{"ana", "bob"}).Draw(t, "by"), Command: draws{t, before}.authored()}
			l.apply(e)
			for old := range before.Reports() {
				now := l.state.View().Report(old.ID)
				if now.Text == old.Text && now.Revision == old.Revision {
					continue
				}
				c, saves := e.Command.(*fsm.SaveReport)
				if !saves || c.ID != old.ID || now.Revision != old.Revision+1 || now.Author != old.Author {
					t.Fatalf("%+v turned %+v into %+v", e.Command, old, now)
				}
				knows := c.Seen == old.Revision || (c.Seen == 0 && old.EditedBy == e.By)
				if may := c.Admin || old.Shared || old.Author == e.By; !knows || !may || old.Deleted() {
					t.Fatalf("%s overwrote %+v with %+v", e.By, old, c)
				}
			}
		}
	})
}

// The limits are rules of apply: changing one requires a new state version.
func TestLimitsOfReportsAndViews(t *testing.T) {
	needs.Slow(t)
	l := foundedAs(t, fsm.Newest)
	refused := func(c fsm.Command, code string) {
		t.Helper()
		if r := l.do(c); r.Message.Code() != code {
			t.Fatalf("%s: %s %s, want %s", c.Kind(), r.Code, r.Message, code)
		}
	}
	title, longest := strings.Repeat("가", fsm.MaxReportTitle), strings.Repeat("x", fsm.MaxReportText)
	refused(&fsm.SaveReport{Title: ptr(title + "a")}, "report.title_invalid")
	refused(&fsm.SaveReport{Title: &title, Text: ptr(longest + "x")}, "report.too_long")
	refused(&fsm.SaveReport{Title: &title, Project: ptr(strings.Repeat("p", 1025))}, "report.project_too_long")
	for range 128 {
		l.ok(&fsm.SaveReport{Title: &title, Text: &longest})
	}
	more := &fsm.SaveReport{Title: &title, Text: ptr("x")}
	refused(more, "report.too_many")
	l.ok(&fsm.DeleteReport{ID: 7})
	l.ok(&fsm.DeleteReport{ID: 9})
	if id := l.ok(more).Saved; id != 129 || l.state.View().Report(7) != nil || l.state.View().Report(9) == nil {
		t.Errorf("report %d should have taken the room of report 7 only", id)
	}

	refused(&fsm.SaveView{Name: strings.Repeat("가", fsm.MaxViewName+1), Page: "/queue"}, "report.view_name_invalid")
	refused(&fsm.SaveView{Name: "long", Page: "/queue", Query: strings.Repeat("q", 16<<10)}, "report.view_address_invalid")
	for i := range 2000 {
		l.ok(&fsm.SaveView{Name: fmt.Sprint(i), Page: "/queue"})
	}
	refused(&fsm.SaveView{Name: "more", Page: "/queue"}, "report.too_many_views")
	l.ok(&fsm.SaveView{Name: "7", Page: "/queue", Query: "status=failed"})
	if n := len(slices.Collect(l.state.View().SavedViews())); n != 2000 {
		t.Errorf("%d views", n)
	}
}
