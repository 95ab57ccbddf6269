package sched_test

import (
	"strconv"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
)

// scenarioInputs is the part of a scenario's machine that concerns inputs.
type scenarioInputs struct {
	Platform fsm.Platform `json:"platform"`
	RoomGiB  *int64       `json:"room_gib"`
	RateMiB  int64        `json:"rate_mib"`
	// Transfers are by tree. Each has a total of 50 GiB.
	Transfers map[string]struct {
		Percent int64 `json:"percent"`
		RateMiB int64 `json:"rate_mib"`
	} `json:"transfers"`
	Directories map[string]bool `json:"directories"` // by path, for ana
}

func (s scenarioInputs) inputStatus() sched.InputStatus {
	t := sched.InputStatus{Rate: s.RateMiB * mib, Directories: map[string]bool{}}
	if s.RoomGiB != nil {
		t.Room = *s.RoomGiB * gib
		t.RoomKnown = true
	}
	for tree, x := range s.Transfers {
		t.Transfers = append(t.Transfers, sched.Transfer{Tree: tree, Done: 50 * gib / 100 * x.Percent, Total: 50 * gib, Rate: x.RateMiB * mib})
	}
	for path, has := range s.Directories {
		t.Directories[sched.Directory{User: "ana", Path: path}.Key()] = has
	}
	return t
}

// scenarioTree is a dataset or an environment. Its name is also the ID of its first tree.
type scenarioTree struct {
	Name      string       `json:"name"`
	GiB       uint64       `json:"gib"`
	SharedGiB uint64       `json:"shared_gib"`
	On        string       `json:"on"`
	Platform  fsm.Platform `json:"platform"`
}

func (t scenarioTree) info(kind fsm.TreeKind) fsm.TreeInfo {
	return fsm.TreeInfo{ID: t.Name, Kind: kind, Owner: "ana", Lineage: t.Name, Bytes: t.GiB * gib, SharedBytes: t.SharedGiB * gib, Platform: t.Platform}
}

// treeStep is the part of a scenario's step that concerns inputs.
type treeStep struct {
	// Uses names the datasets and environments of a submission.
	Uses        []string      `json:"uses"`
	Dataset     *scenarioTree `json:"dataset"`
	Update      *scenarioTree `json:"update"`
	Environment *scenarioTree `json:"environment"`
	Sync        *sched.Copy   `json:"sync"`
	Pin         *sched.Copy   `json:"pin"`
	Complete    *sched.Copy   `json:"complete"`
	Adopt       *sched.Copy   `json:"adopt"` // the machine finds an identical directory
	Fail        *sched.Copy   `json:"fail"`
	Lose        *sched.Copy   `json:"lose"`
}

// change applies the step, and reports whether there was anything to apply.
func (st treeStep) change(w *world) bool {
	w.t.Helper()
	switch {
	case st.Dataset != nil:
		w.addDataset(*st.Dataset)
	case st.Update != nil:
		name := datasetName(st.Update.Name)
		tree := st.Update.info(fsm.TreeDataset)
		tree.ID += "@" + strconv.Itoa(w.state.View().Dataset(name).Current().Number+1)
		w.do(&fsm.UpdateDataset{Dataset: name, Node: st.Update.On, Path: "/data/" + name.Name, Tree: tree})
	case st.Environment != nil:
		w.addEnvironment(*st.Environment)
	case st.Sync != nil:
		w.do(&fsm.WantTree{Tree: st.Sync.Tree, Nodes: []string{st.Sync.Node}, Requested: true})
	case st.Pin != nil:
		w.do(&fsm.PinDataset{Dataset: datasetName(st.Pin.Tree), Nodes: []string{st.Pin.Node}})
	case st.Complete != nil:
		w.complete(*st.Complete)
	case st.Adopt != nil:
		w.report(st.Adopt.Node, &fsm.CompleteTree{Tree: st.Adopt.Tree, Node: st.Adopt.Node, Original: "/opt/" + st.Adopt.Tree})
	case st.Fail != nil:
		w.fail(*st.Fail)
	case st.Lose != nil:
		w.report(st.Lose.Node, &fsm.DropTree{Tree: st.Lose.Tree, Node: st.Lose.Node, Reason: fsm.DropLost})
	default:
		return false
	}
	return true
}

func datasetName(name string) fsm.DatasetName { return fsm.DatasetName{Owner: "ana", Name: name} }

func (w *world) addDataset(t scenarioTree) {
	w.t.Helper()
	w.do(&fsm.AddDataset{Name: t.Name, Node: t.On, Path: "/data/" + t.Name, Tree: t.info(fsm.TreeDataset)})
}

func (w *world) addEnvironment(t scenarioTree) {
	w.t.Helper()
	w.do(&fsm.RegisterTree{Tree: t.info(fsm.TreeEnvironment), Node: t.On})
}

// using returns a spec with datasets and environments as its inputs.
func (w *world) using(spec fsm.Spec, names ...string) fsm.Spec {
	for _, name := range names {
		in := fsm.Input{Tree: name, Kind: fsm.TreeEnvironment, Path: "/opt/" + name}
		if d := w.state.View().Dataset(datasetName(name)); d != nil {
			in = d.Input("data/" + name)
		}
		spec.Inputs = append(spec.Inputs, in)
	}
	return spec
}

// order commits the copies of a plan, as the leader does.
func (w *world) order(p sched.Plan) {
	w.t.Helper()
	for _, c := range p.Wanted {
		w.do(&fsm.WantTree{Tree: c.Tree, Nodes: []string{c.Node}})
	}
	for _, c := range p.Unwanted {
		w.do(&fsm.DropTree{Tree: c.Tree, Node: c.Node, Reason: fsm.DropUnwanted})
	}
}

func (w *world) complete(c sched.Copy) {
	w.t.Helper()
	w.report(c.Node, &fsm.CompleteTree{Tree: c.Tree, Node: c.Node})
}

func (w *world) fail(c sched.Copy) {
	w.t.Helper()
	w.report(c.Node, &fsm.FailTree{Tree: c.Tree, Node: c.Node, Reason: message.Plain("input/output error")})
}

// report commits a command in a machine's name.
func (w *world) report(node string, c fsm.Command) {
	w.t.Helper()
	w.by = node
	w.do(c)
	w.by = ""
}
