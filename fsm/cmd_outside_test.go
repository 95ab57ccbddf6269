package fsm_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
)

func TestOutsideTimeCountsForTheAccountsUser(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	l.ok(&fsm.SetPerson{Name: "bob", Account: new("robert")})
	used := []fsm.OutsideTime{{Account: "robert", GPUTime: 1000}, {Account: "bob", GPUTime: 200}, {Account: "cy", GPUTime: 30}, {GPUTime: 4}}
	l.ok(&fsm.ReportOutside{Node: "a", Used: used})
	l.ok(&fsm.ReportOutside{Node: "a", Used: used[:1]})
	l.refuses(&fsm.ReportOutside{Node: "gone", Used: used}, "outside.invalid_report")
	l.refuses(&fsm.ReportOutside{Node: "a", Used: append(used, fsm.OutsideTime{GPUTime: -1})}, "outside.invalid_report")

	want := map[string]fsm.Millis{"bob": 2000, "bob (Unix account)": 200, "cy": 30, "(unknown)": 4}
	usage := map[string]fsm.Millis{}
	shares := map[string]fsm.Millis{}
	v := l.state.View()
	v.Usage(0, l.now, func(k fsm.UsageKey, u fsm.Used) {
		if usage[k.User] += u.GPUTime; k.Project != fsm.OutsideProject || u.Outside != u.GPUTime {
			t.Errorf("%+v has %+v", k, u)
		}
	})
	for user, s := range v.Shares(l.now).People {
		shares[user] = s.GPUTime
	}
	if diff := cmp.Diff(want, usage) + cmp.Diff(want, shares); diff != "" {
		t.Error(diff)
	}
}

func TestOnlyNewClustersAvoidOutsideWork(t *testing.T) {
	if s := foundedAs(t, fsm.Version18).state.View().Scheduling(); !s.AvoidOutside {
		t.Errorf("a new cluster has %+v", s)
	}
	l := foundedAs(t, fsm.Version17)
	l.refuses(&fsm.SetScheduling{AvoidOutside: new(true)}, "state.version_too_low")
	l.ok(&fsm.Raise{Version: fsm.Version18})
	if s := l.state.View().Scheduling(); s.AvoidOutside || s.OutsideDecided {
		t.Errorf("an upgraded cluster has %+v", s)
	}
	l.ok(&fsm.SetScheduling{AvoidOutside: new(true)})
	if s := l.state.View().Scheduling(); !s.AvoidOutside || !s.OutsideDecided {
		t.Errorf("after the switch it has %+v", s)
	}
}
