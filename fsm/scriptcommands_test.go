package fsm_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

func command(t *testing.T, l *lab, verb string, a args) fsm.Command {
	switch verb {
	case "found":
		return &fsm.Found{Cluster: "c", Name: a.word(0), Node: a.machine(a.named["node"]), Version: max(l.version, a.number("version"))}
	case "submit":
		return submission(t, a)
	case "assign":
		return &fsm.Assign{Experiment: a.ids()[0], Node: a.named["node"], GPUs: a.list("gpu"), Others: a.slots("others"), Lease: a.duration("lease")}
	case "start":
		token, node := a.attempt(l)
		return &fsm.Start{Token: token, Node: node, BootID: a.named["boot"], Port: a.number("port"), Resumed: a.resumed()}
	case "withdraw":
		token, _ := a.attempt(l)
		return &fsm.Withdraw{Token: token, Reason: message.Plain(a.named["reason"]), Node: a.named["node"], Stalled: a.named["stalled"] != ""}
	case "publish":
		token, node := a.attempt(l)
		return &fsm.Publish{Token: token, Node: node, Seq: uint64(a.number("seq")), Path: a.named["path"], Files: max(1, a.number("files")), Size: uint64(a.number("size")), Digest: digestOf(a.named["digest"])}
	case "finish":
		return ending(l, a)
	case "cancel":
		c := &fsm.Cancel{Experiments: a.ids(), Reason: message.Plain(a.named["reason"])}
		if parent := uint64(a.number("lost")); parent > 0 { // as the planner does
			c.Reason = message.New("plan.dependency_failed", "experiment", parent)
			if l.state.View().Experiment(parent).Status == fsm.Cancelled {
				c.Reason = message.New("plan.dependency_cancelled", "experiment", parent)
			}
		}
		return c
	case "hold":
		return &fsm.Hold{Experiments: a.ids(), Reason: message.Plain(a.named["reason"])}
	case "release":
		return &fsm.Release{Experiments: a.ids()}
	case "retry":
		return &fsm.Retry{Experiments: a.ids(), Hold: a.has("hold"), Reason: message.Plain(a.named["reason"])}
	case "annotate":
		return note(t, a)
	case "move":
		return &fsm.Move{Experiments: a.ids(), To: fsm.Where(a.named["to"]), Before: uint64(a.number("before")), Own: a.has("own")}
	case "measure":
		token, node := a.attempt(l)
		return &fsm.Measure{Node: node, Again: a.has("again"), Runs: []fsm.Measured{{Token: token, Results: *a.results()}}}
	case "load":
		token, node := a.attempt(l)
		return &fsm.ReportLoad{Node: node, Runs: []fsm.AttemptLoad{{Token: token, GPULoad: *a.load()}}}
	case "accounts":
		c := &fsm.SetAccounts{Rule: fsm.AccountRule(a.named["rule"])}
		if a.named["first"] != "" {
			c.IDs = &fsm.IDRange{First: uint32(a.number("first")), Last: uint32(a.number("last"))}
		}
		if a.has("gain") {
			c.MayGain = ptr(true)
		}
		return c
	case "limit":
		return a.limit()
	case "provider":
		return &fsm.SetIdentityProvider{Provider: &fsm.IdentityProvider{Issuer: a.word(0), ClientID: "cvlab", Admit: []fsm.Admission{{Who: "*", Role: fsm.Member}}}}
	case "sign-in":
		return &fsm.SignIn{Name: a.word(0), Subject: a.word(1), As: a.list("as")}
	case "person":
		c := &fsm.SetPerson{Name: a.word(0), Account: a.given("account"), SignsInAs: a.given("signs-in-as"), Subject: a.named["subject"]}
		if a.has("unblocked") {
			c.Blocked = ptr(false)
		}
		return c
	case "subscribe":
		return &fsm.Subscribe{Subscription: fsm.Subscription{ID: a.word(0), User: a.named["user"], Project: a.named["project"], URL: "https://chat.example/" + a.word(0)}}
	case "reserve":
		from := l.now.Add(time.Duration(a.duration("in")))
		return &fsm.Reserve{Nodes: []string{a.word(0)}, For: a.named["for"], From: from, To: from.Add(time.Hour)}
	case "project":
		return &fsm.SetProject{Name: a.word(0), Metric: a.given("metric"), Goal: (*fsm.Goal)(a.given("goal")), Notes: a.given("notes"), Keep: (*fsm.Keep)(a.given("keep"))}
	case "keep":
		return &fsm.SetKeep{Keep: fsm.Keep(a.word(0))}
	case "delete":
		return &fsm.DeleteFiles{Experiments: a.ids(), Expired: uint64(a.number("expired"))}
	case "size":
		token, node := a.attempt(l)
		return &fsm.ReportSizes{Node: node, Runs: []fsm.RunSize{{Token: token, Bytes: uint64(a.number("bytes"))}}}
	}
	return slicingCommand(t, l, verb, a)
}

func slicingCommand(t *testing.T, l *lab, verb string, a args) fsm.Command {
	switch verb {
	case "slicing":
		c := &fsm.SetScheduling{TimeSlicing: new(a.has("on"))}
		if a.named["slice"] != "" {
			c.MinSlice = new(a.duration("slice"))
		}
		return c
	case "pause":
		token, _ := a.attempt(l)
		return &fsm.RequestPause{Token: token, Experiment: uint64(a.number("for"))}
	case "stage":
		token, node := a.attempt(l)
		return &fsm.Stage{Token: token, Nodes: []string{node}, Done: a.has("done")}
	case "unpause":
		token, _ := a.attempt(l)
		return &fsm.WithdrawPause{Token: token}
	case "confirm":
		token, node := a.attempt(l)
		return &fsm.ConfirmPause{Token: token, Node: node}
	case "verdict":
		token, node := a.attempt(l)
		return &fsm.ReportResume{Token: token, Node: node, Verdict: fsm.Verdict(a.named["is"])}
	case "forget":
		return &fsm.ForgetResume{Experiment: a.ids()[0]}
	}
	return memberCommand(t, l, verb, a)
}

func memberCommand(t *testing.T, l *lab, verb string, a args) fsm.Command {
	switch verb {
	case "admit":
		return &fsm.Admit{Node: a.machine(a.word(0)), Access: a.named["token"]}
	case "update":
		return &fsm.Update{Node: a.machine(a.word(0))}
	case "excuse":
		return &fsm.Excuse{Node: a.named["node"], Experiments: a.ids()}
	case "drain":
		return &fsm.Drain{Node: a.word(0), On: !a.has("off"), Now: a.has("now")}
	case "remove":
		return &fsm.Remove{Node: a.word(0), Off: a.has("off")}
	case "grant":
		g := fsm.Access{ID: a.word(0), Kind: fsm.AccessKind(a.word(1)), User: a.named["user"], Role: fsm.Role(a.named["role"]), Uses: a.number("uses"), Secret: secretOf(a.word(0))}
		if s := a.named["secret"]; s != "" {
			g.Secret = secretOf(s)
		}
		if s := a.named["expires"]; s != "" {
			d, err := time.ParseDuration(s)
			if err != nil {
				t.Fatal(err)
			}
			g.ExpiresAt = l.now.Add(d)
		}
		g.From = a.named["from"]
		return &fsm.Grant{Access: g, Spend: a.named["spend"], Tidy: a.has("tidy")}
	case "role":
		return &fsm.SetRole{User: a.word(0), Role: fsm.Role(a.named["role"])}
	case "revoke":
		return &fsm.Revoke{ID: a.word(0)}
	case "epoch":
		return &fsm.NewRecoveryEpoch{Node: a.word(0)}
	case "adopt":
		token, node := a.attempt(l)
		return &fsm.Adopt{Token: token, Node: node, Experiment: a.ids()[0], Number: a.number("number"), GPUs: a.list("gpu"), BootID: a.named["boot"], Lease: a.duration("lease"), StartedAt: l.now.Add(-time.Hour)}
	case "import":
		end := l.now.Add(-time.Hour)
		return &fsm.Import{
			Node: a.named["node"], Origin: a.word(0), Spec: fsm.Spec{Project: a.named["project"], Name: a.named["name"]},
			StartedAt: end.Add(-time.Duration(a.duration("took"))), EndedAt: end, Class: fsm.Class(a.named["class"]), Message: message.Plain(a.named["message"]),
		}
	case "clock":
		return &fsm.SetClock{}
	case "mark":
		return &fsm.Mark{}
	case "raise":
		version, err := strconv.Atoi(a.word(0))
		if err != nil {
			t.Fatal(err)
		}
		return &fsm.Raise{Version: version}
	case "reign":
		return &fsm.LeaderEpoch{Node: a.word(0)}
	case "expire":
		token, _ := a.attempt(l)
		reign := l.state.View().LeaderEpoch()
		if _, given := a.named["reign"]; given {
			reign = uint64(a.number("reign"))
		}
		return &fsm.Expire{Token: token, Node: a.named["node"], LeaderEpoch: reign, Silent: a.duration("silent")}
	}
	return authoredCommand(verb, a)
}

func submission(t *testing.T, a args) fsm.Command {
	s := sweep(max(1, a.number("times")))
	s.Project, s.Name = a.named["project"], a.named["name"]
	s.Device = fsm.Device{Kind: fsm.DeviceGPU, Count: a.number("gpus")}
	switch {
	case a.has("cpu"):
		s.Device = fsm.Device{Kind: fsm.DeviceCPU}
	case a.has("auto"):
		s.Device = fsm.Device{Kind: fsm.DeviceAuto, Count: 1}
	case a.named["device"] != "":
		s.Device.Kind = fsm.DeviceKind(a.named["device"])
	}
	s.Device.Nodes = a.number("nodes")
	s.Interactive = a.has("interactive")
	s.Notify = a.list("notify")
	if a.has("resumable") {
		s.Resumable = new(true)
	}
	s.Retries = a.number("retries")
	s.After = ids(t, a.list("after"))
	s.AfterAny, s.AfterFailure = ids(t, a.list("after_any")), ids(t, a.list("after_failure"))
	p, err := fsm.ParsePriority(a.named["priority"])
	if err != nil {
		t.Fatal(err)
	}
	s.Priority = p
	return &fsm.Submit{Spec: s, Hold: a.has("hold")}
}

func ending(l *lab, a args) fsm.Command {
	token, node := a.attempt(l)
	f := &fsm.Finish{Token: token, Node: node, Class: fsm.Class(strings.ReplaceAll(a.words[len(a.words)-1], "-", " ")), Message: message.Plain(a.named["message"])}
	f.Follows = a.has("follows")
	if _, given := a.named["exit"]; given {
		f.ExitCode = ptr(a.number("exit"))
	}
	if r := a.results(); r.Epochs > 0 || r.Metrics != nil || r.Tail != "" {
		f.Results = r
	}
	f.Load = a.load()
	return f
}

func note(t *testing.T, a args) fsm.Command {
	c := &fsm.Annotate{Experiments: a.ids(), Resumable: fsm.ResumableChoice(a.named["resumable"])}
	if v, given := a.named["priority"]; given {
		p, err := fsm.ParsePriority(v)
		if err != nil {
			t.Fatal(err)
		}
		c.Priority = &p
	}
	for _, at := range a.list("places") {
		n, err := strconv.ParseInt(at, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		c.Places = append(c.Places, n)
	}
	if v, given := a.named["name"]; given {
		c.Name = &v
	}
	if v, given := a.named["notes"]; given {
		c.Notes = &v
	}
	if _, given := a.named["tags"]; given {
		c.Tags = ptr(a.list("tags"))
	}
	return c
}
