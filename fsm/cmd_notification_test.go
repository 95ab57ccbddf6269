package fsm_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// outbox returns the unsent notifications, one per line.
func (l *lab) outbox() string {
	var b strings.Builder
	for n := range l.state.View().Notifications() {
		fmt.Fprintf(&b, "%s %s%s:", n.ID(), n.Subscription, n.URL)
		for _, h := range n.Happened {
			fmt.Fprintf(&b, " %s", h.Event)
			if h.Experiment != 0 {
				fmt.Fprintf(&b, " %d", h.Experiment)
			}
			if h.Sweep {
				b.WriteString(" sweep")
			}
			if h.Node != "" {
				b.WriteString(" " + h.Node)
			}
			if h.Back {
				b.WriteString(" back")
			}
		}
		if n.More > 0 {
			fmt.Fprintf(&b, " +%d", n.More)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

func (l *lab) wantOutbox(t *testing.T, want string) {
	t.Helper()
	if diff := cmp.Diff(want, l.outbox()); diff != "" {
		t.Errorf("people are told (-want +got):\n%s", diff)
	}
	if again := restored(t, snapshot(t, l.state)); digest(again) != digest(l.state) {
		t.Error("a restored replica has another state")
	}
}

// sent marks all unsent notifications as delivered.
func (l *lab) sent() {
	for n := range l.state.View().Notifications() {
		l.ok(&fsm.BeginNotification{Number: n.Number})
		l.ok(&fsm.EndNotification{Number: n.Number})
	}
}

func (l *lab) by(user string, c fsm.Command) fsm.Result {
	l.t.Helper()
	r := l.apply(fsm.Entry{By: user, Command: c})
	if r.Refused() {
		l.t.Fatalf("%s is refused: %s", c.Kind(), r.Message)
	}
	return r
}

func (l *lab) end(id uint64, class fsm.Class) {
	l.t.Helper()
	l.ok(&fsm.Finish{Token: l.run(id, "a", "a-0"), Node: "a", Class: class, Message: message.Plain("why")})
}

func subscribe(id, user, project string, on ...fsm.Event) *fsm.Subscribe {
	return &fsm.Subscribe{Subscription: fsm.Subscription{ID: id, User: user, Project: project, URL: "https://chat.example/" + id, On: on}}
}

func one(project string) fsm.Spec {
	return fsm.Spec{Project: project, Device: fsm.Device{Kind: fsm.DeviceAuto, Count: 1}}
}

func TestWhoIsTold(t *testing.T) {
	l := foundedAs(t, 5)
	l.ok(subscribe("ana", "ana", ""))
	l.ok(subscribe("bob-fails", "bob", "", fsm.EventFailed))
	l.ok(subscribe("team", "ana", "cats", fsm.EventEnded))
	named := one("dogs")
	named.Notify = []string{"https://hook.example", "https://chat.example/ana"}
	l.by("ana", &fsm.Submit{Spec: named})
	l.by("bob", &fsm.Submit{Spec: one("cats")})
	l.by("bob", &fsm.Submit{Spec: one("dogs")})
	l.by("eve", &fsm.Submit{Spec: one("dogs")})
	for id := range uint64(4) {
		l.end(id+1, fsm.ClassCompleted)
	}
	l.wantOutbox(t, "1-1 ana: ended 1\n1-2 https://hook.example: ended 1\n1-3 team: ended 2\n")
	l.sent()
	l.by("bob", &fsm.Submit{Spec: one("dogs")})
	l.end(5, fsm.ClassUserError)
	l.wantOutbox(t, "1-4 bob-fails: failed 5\n")
}

func TestWhoEndsARunKnowsIt(t *testing.T) {
	l := foundedAs(t, 5)
	l.ok(subscribe("ana", "ana", ""))
	for range 3 {
		l.by("ana", &fsm.Submit{Spec: one("cats")})
	}
	running := l.run(1, "a", "a-0")
	l.by("ana", &fsm.Cancel{Experiments: []uint64{1, 2}})
	l.ok(&fsm.Finish{Token: running, Node: "a", Class: fsm.ClassCancelled})
	l.by("ana", &fsm.Hold{Experiments: []uint64{3}})
	l.wantOutbox(t, "")
	l.by("root", &fsm.Cancel{Experiments: []uint64{3}})
	l.wantOutbox(t, "1-1 ana: failed 3\n")
}

func TestFollowedRunsAreToldWhenTheyAreLong(t *testing.T) {
	l := foundedAs(t, 5)
	l.ok(subscribe("ana", "ana", ""))
	s := one("cats")
	s.Followed = true
	s.Notify = []string{"https://hook.example"}
	for range 2 {
		l.by("ana", &fsm.Submit{Spec: s})
	}
	l.end(1, fsm.ClassCompleted)
	l.wantOutbox(t, "1-1 https://hook.example: ended 1\n")
	l.sent()
	l.now = l.now.Add(time.Hour)
	l.end(2, fsm.ClassCompleted)
	l.wantOutbox(t, "1-2 ana: ended 2\n1-3 https://hook.example: ended 2\n")
}

// A sweep produces one message at its end and one soon after its first failure. Subscribers to
// every run get a message for each.
func TestSweepIsToldOnce(t *testing.T) {
	l := foundedAs(t, 5)
	l.ok(subscribe("ana", "ana", ""))
	l.ok(subscribe("each", "ana", "", fsm.EventEach))
	l.by("ana", &fsm.Submit{Spec: sweep(5)})
	l.end(1, fsm.ClassCompleted)
	l.end(2, fsm.ClassUserError)
	l.end(3, fsm.ClassUserError)
	l.wantOutbox(t, "1-1 each: ended 1 failed 2 failed 3\n1-2 ana: failed 2 sweep\n")
	l.sent()
	l.end(4, fsm.ClassUserError)
	l.wantOutbox(t, "1-3 each: failed 4\n") // the others learn of it when the sweep ends
	l.now = l.now.Add(2 * time.Hour)
	l.end(5, fsm.ClassUserError)
	// The sweep's end supersedes the failure.
	l.wantOutbox(t, "1-3 each: failed 4 failed 5\n1-4 ana: failed 1 sweep\n")
	l.sent()
	l.by("ana", &fsm.Retry{Experiments: []uint64{2}})
	l.end(2, fsm.ClassCompleted)
	l.wantOutbox(t, "1-5 each: ended 2\n1-6 ana: failed 1 sweep\n")
}

func TestNotificationsCollectEvents(t *testing.T) {
	l := foundedAs(t, 5)
	l.ok(subscribe("ana", "ana", ""))
	due := func() time.Duration {
		for n := range l.state.View().Notifications() {
			return n.DueAt().Sub(l.now)
		}
		return -1
	}
	for i := range uint64(12) {
		l.by("ana", &fsm.Submit{Spec: one("cats")})
		l.end(i+1, fsm.ClassUserError)
		if want := min(10*time.Second, time.Minute-time.Duration(i)*5*time.Second); due() != want {
			t.Errorf("after %d failures the message goes out in %s, want %s", i+1, due(), want)
		}
		l.now = l.now.Add(5 * time.Second)
	}
	l.wantOutbox(t, "1-1 ana: failed 1 failed 2 failed 3 failed 4 failed 5 failed 6 failed 7 failed 8 failed 9 failed 10 failed 11 failed 12\n")
	l.ok(&fsm.BeginNotification{Number: 1})
	l.by("ana", &fsm.Submit{Spec: one("cats")})
	l.end(13, fsm.ClassUserError)
	if n := l.state.View().Notification(1); len(n.Happened) != 12 {
		t.Errorf("a notification that was sent once has %d events, want the same 12", len(n.Happened))
	}
	for range 60 {
		l.by("ana", &fsm.Submit{Spec: one("cats")})
	}
	for id := range uint64(60) {
		l.end(14+id, fsm.ClassUserError)
	}
	if n := l.state.View().Notification(2); len(n.Happened) != 50 || n.More != 11 {
		t.Errorf("61 events are %d and %d more", len(n.Happened), n.More)
	}
}

func TestNotificationsAreTriedForADay(t *testing.T) {
	l := foundedAs(t, 5)
	l.ok(subscribe("ana", "ana", ""))
	l.by("ana", &fsm.Submit{Spec: one("cats")})
	l.end(1, fsm.ClassCompleted)
	l.ok(&fsm.BeginNotification{Number: 1})
	began := l.now
	tries := 0
	for n := l.state.View().Notification(1); n != nil; n = l.state.View().Notification(1) {
		if tries++; tries > 1 && l.state.View().Subscription("ana").Problem != "503" {
			t.Errorf("after try %d the subscription says no problem", tries)
		}
		l.now = l.now.Add(max(0, n.DueAt().Sub(l.now)))
		l.ok(&fsm.EndNotification{Number: 1, Problem: "503"})
	}
	if took := l.now.Sub(began); took < 22*time.Hour || took > 24*time.Hour || tries > 32 {
		t.Errorf("given up after %s and %d tries", took, tries)
	}
	for a := range l.state.View().Audit(0) {
		if a.Kind != "notified" || !strings.Contains(a.Sentence.String(), "503") {
			t.Errorf("the newest line of the audit is %s: %s", a.Kind, a.Sentence)
		}
		break
	}
	l.ok(&fsm.Unsubscribe{ID: "ana"})
}

func TestLostMachinesAndIdleGPUsAreToldOnce(t *testing.T) {
	l := foundedAs(t, 5)
	admin := subscribe("root", "root", "", fsm.EventLost)
	admin.Subscription.Machines = true
	l.ok(admin)
	l.ok(subscribe("ana", "ana", ""))
	l.ok(subscribe("bob", "bob", ""))
	l.ok(subscribe("team", "bob", "cats"))
	l.by("ana", &fsm.Submit{Spec: one("cats")})
	token := l.run(1, "a", "a-0")
	for range 2 {
		l.ok(&fsm.ReportIdle{Token: token})
		l.ok(&fsm.ReportLost{Node: "a"})
	}
	l.wantOutbox(t, "1-1 ana: idle 1 a lost 1 a\n1-2 root: lost a\n")
	l.sent()
	l.ok(&fsm.ReportLost{Node: "a", Back: true})
	l.wantOutbox(t, "1-3 root: lost a back\n")
}

// Experiments that ended before the upgrade to this version produce no notifications, and older
// versions store no notification data.
func TestNothingIsToldBeforeTheUpgrade(t *testing.T) {
	l := foundedAs(t, 4)
	s := one("cats")
	s.Notify = []string{"https://hook.example"}
	for range 2 {
		l.by("ana", &fsm.Submit{Spec: s})
	}
	l.end(1, fsm.ClassCompleted)
	if r := l.do(subscribe("ana", "ana", "")); !r.Refused() {
		t.Error("version 4 takes a subscription")
	}
	l.ok(&fsm.Raise{Version: 5})
	l.wantOutbox(t, "")
	l.end(2, fsm.ClassCompleted)
	l.wantOutbox(t, "1-1 https://hook.example: ended 2\n")
}

// notificationsLog returns a log with sweeps, failures, and unreachable machines and channels.
func notificationsLog(t *testing.T, version int) [][]byte {
	l := foundedAs(t, version)
	l.ok(subscribe("ana", "ana", ""))
	l.ok(subscribe("each", "ana", "", fsm.EventEach))
	l.by("ana", &fsm.Submit{Spec: sweep(70)})
	for i := range uint64(70) {
		l.end(i+1, []fsm.Class{fsm.ClassCompleted, fsm.ClassUserError, fsm.ClassCompleted}[i%3])
		l.now = l.now.Add(5 * time.Minute)
		if n := l.state.View().Notification(1); n != nil {
			l.ok(&fsm.BeginNotification{Number: 1})
			l.ok(&fsm.EndNotification{Number: 1, Problem: "503"})
		}
	}
	l.by("ana", &fsm.Submit{Spec: one("cats")})
	l.ok(&fsm.ReportIdle{Token: l.run(71, "a", "a-0")})
	l.ok(&fsm.ReportLost{Node: "a"})
	l.ok(&fsm.ReportLost{Node: "a", Back: true})
	l.sent()
	l.ok(&fsm.Unsubscribe{ID: "each"})
	return l.log
}
