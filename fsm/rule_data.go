package fsm

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
)

// Data replaces the datasets and the local data of a single experiment.
type Data struct {
	Datasets  []Input  `json:"datasets"`
	LocalData []string `json:"local_data,omitempty"`
	// History says what earlier attempts read instead.
	History []message.Message `json:"history,omitempty"`
}

// DatasetChoice selects a version of a dataset for the next attempts of an experiment.
type DatasetChoice struct {
	// Dataset has no owner if the user named none.
	Dataset DatasetName `json:"dataset"`
	// Version is 0 for the current one.
	Version int `json:"version,omitempty"`
	// Replaces is the local data directory that it replaces, by default the dataset's own. An
	// experiment that has neither that nor the dataset gets the dataset at this path.
	Replaces string `json:"replaces,omitempty"`
}

func isDataset(in Input) bool { return in.Kind == TreeDataset }

// BlockedByData returns the reason why an experiment's datasets allow it no further attempt, with
// the remedy, or the zero message.
func (v View) BlockedByData(e *Experiment) message.Message {
	for _, in := range v.Spec(e).Inputs {
		if !isDataset(in) || in.Optional || (v.MayUse(e.User, in.Tree) && v.Unavailable(in).IsZero()) {
			continue
		}
		switch d := v.datasetNamed(in.Dataset); {
		case in.Latest: // its original may have a new version
		case in.IsCopy():
			return message.New("terminal.gone", "path", in.Path, "experiment", e.ID)
		case d == nil:
			return message.New("data.removed", "dataset", in.Dataset, "experiment", e.ID)
		case !v.MayUseDataset(e.User, d):
			return message.New("data.unshared", "dataset", in.Dataset, "user", e.User, "owner", d.Owner)
		case !v.Unavailable(d.Input("")).IsZero():
			return message.New("data.changed", "dataset", d.DatasetName, "experiment", e.ID)
		default:
			return message.New("data.version_gone", "dataset", d.DatasetName, "version", in.Version, "experiment", e.ID)
		}
	}
	return message.Message{}
}

// Denied returns the reason why a user may no longer use the datasets of a spec, or the zero
// message.
func (v View) Denied(user string, s *Spec) message.Message {
	for _, in := range s.Inputs {
		if tree := v.trees.get(in.Tree); isDataset(in) && tree != nil && !v.MayUse(user, in.Tree) {
			return message.New("data.unshared", "dataset", in.Dataset, "user", user, "owner", tree.User())
		}
	}
	return message.Message{}
}

// ReplaceLocalData makes a spec read version instead of those of its Places that are in root, and
// returns them. It does not write to the spec's slices.
func (v View) ReplaceLocalData(s *Spec, version Input, root string) (replaced []string) {
	for _, dir := range s.LocalData {
		at := s.Places[dir]
		if at == "" || !subpath.Within(dir, root) {
			continue
		}
		others := slices.DeleteFunc(slices.Clone(s.Inputs), func(in Input) bool { // the version includes these
			inner := v.datasetNamed(in.Dataset)
			return inner != nil && subpath.Within(in.Path, at) && path.Join(inner.Path, in.Sub) == dir+in.Path[len(at):]
		})
		if slices.ContainsFunc(others, func(in Input) bool {
			return isDataset(in) && (subpath.Within(at, in.Path) || subpath.Within(in.Path, at))
		}) {
			continue
		}
		version.Path = at
		version.Sub = strings.TrimPrefix(dir[len(root):], "/")
		s.Inputs, replaced = append(others, version), append(replaced, dir)
	}
	s.LocalData = slices.DeleteFunc(slices.Clone(s.LocalData), func(dir string) bool { return slices.Contains(replaced, dir) })
	return replaced
}

// chooseDataset applies a choice to e, or returns the reason why it cannot.
func (t *tx) chooseDataset(e *Experiment, c DatasetChoice) message.Message {
	v := t.view()
	s := *v.Spec(e)
	for _, in := range s.Inputs { // a bare name prefers the dataset that it uses
		if c.Dataset.Owner == "" && in.Dataset.Name == c.Dataset.Name {
			c.Dataset = in.Dataset
		}
	}
	d, err := v.For(e.User).FindDataset(e.User, strings.TrimPrefix(c.Dataset.String(), "/"))
	if err != nil {
		return message.Of(err)
	}
	chosen := d.InputOf(c.Version, "")
	if chosen.Tree == "" {
		return message.New("input.no_version", "dataset", d.DatasetName, "version", c.Version, "current", d.Current().Number)
	}
	var history []message.Message
	used := false
	s.Inputs = slices.Clone(s.Inputs)
	for i, in := range s.Inputs {
		if !v.refersTo(in, d.DatasetName) {
			continue
		}
		if in.Tree != chosen.Tree {
			history = append(history, message.New("data.read_version", "attempt", e.Attempts, "dataset", in.Dataset, "version", in.Version))
		}
		s.Inputs[i].Tree = chosen.Tree
		s.Inputs[i].Version = chosen.Version
		s.Inputs[i].Latest = false
		used = true
	}
	for _, dir := range v.ReplaceLocalData(&s, chosen, cmp.Or(c.Replaces, d.Path)) {
		history = append(history, message.New("data.read_directory", "attempt", e.Attempts, "path", dir))
		used = true
	}
	if !used && t.meta.version() >= Version19 && s.hasRoomAt(c.Replaces) {
		chosen.Path = c.Replaces
		s.Inputs = append(s.Inputs, chosen)
		used = true
	}
	if !used {
		return message.New("data.not_used", "experiment", e.ID, "dataset", d.DatasetName)
	}
	e.setData(&s, slices.Compact(history))
	return message.Message{}
}

// hasRoomAt reports whether a spec can get another dataset at an absolute path.
func (s *Spec) hasRoomAt(dir string) bool {
	overlaps := func(in Input) bool { return subpath.Within(dir, in.Path) || subpath.Within(in.Path, dir) }
	return validTreePath(dir) && len(s.Inputs) < MaxInputs && !s.Terminal.Overlaps(dir) && !slices.ContainsFunc(s.Inputs, overlaps)
}

// Unrequested returns the dataset in which a path lies, if an experiment's user may use it and the
// experiment does not. Otherwise it returns nil.
func (v View) Unrequested(e *Experiment, name string) *Dataset {
	d := v.DatasetAt(e.User, name)
	s := v.Spec(e)
	if d == nil || !s.hasRoomAt(d.Path) || slices.ContainsFunc(s.Inputs, func(in Input) bool { return v.refersTo(in, d.DatasetName) }) {
		return nil
	}
	return d
}

// setData gives e the data of s. history describes what that replaces.
func (e *Experiment) setData(s *Spec, history []message.Message) {
	earlier := cmp.Or(e.Data, &Data{}).History
	subject := func(m message.Message) message.Message { return m.Only("attempt", "dataset", "path") }
	unread := func(m message.Message) bool { // it was chosen after the last attempt
		return e.Attempts == 0 || slices.ContainsFunc(earlier, func(o message.Message) bool { return subject(o) == subject(m) })
	}
	e.Data = &Data{
		Datasets:  slices.DeleteFunc(slices.Clone(s.Inputs), func(in Input) bool { return !isDataset(in) || in.IsCopy() }),
		LocalData: s.LocalData, History: slices.Concat(earlier, slices.DeleteFunc(history, unread)),
	}
	for i := range e.Data.Datasets {
		e.Data.Datasets[i].Latest = false // UseLatest changes only the batch
	}
	e.Lacks = nil
}

// provideToWaiting gives a new dataset to its owner's experiments that wait for its directory. One
// that has run may have written there, so it changes only on request.
func (t *tx) provideToWaiting(d *Dataset) {
	for _, old := range slices.AppendSeq(slices.Collect(t.view().ByStatus(Pending)), t.view().ByStatus(Held)) {
		s := *t.view().Spec(old)
		if old.User == d.Owner && old.StartedAt.IsZero() && old.Served == 0 && len(t.view().ReplaceLocalData(&s, d.Input(""), d.Path)) > 0 {
			e := t.experiment(old.ID)
			e.setData(&s, nil)
			t.storeExperiment(e)
		}
	}
}

// refersTo reports whether an input is a version of a dataset, also under a former name.
func (v View) refersTo(in Input, name DatasetName) bool {
	if !isDataset(in) {
		return false
	}
	d := v.datasetNamed(in.Dataset)
	return d != nil && d.DatasetName == name
}

// DatasetUse is the reference of an experiment to a dataset.
type DatasetUse struct {
	*Experiment // redacted
	Tree        string
	Version     int
}

// DatasetUses returns the experiments that refer to a dataset and have not ended, by ID. It scans
// the queue.
func (v View) DatasetUses(name DatasetName) (uses []DatasetUse) {
	for _, q := range v.queue.all() {
		inputs := v.whole().Spec(q.experiment).Inputs
		if i := slices.IndexFunc(inputs, func(in Input) bool { return v.refersTo(in, name) }); i >= 0 {
			uses = append(uses, DatasetUse{v.redactExperiment(q.experiment), inputs[i].Tree, inputs[i].Version})
		}
	}
	slices.SortFunc(uses, func(a, b DatasetUse) int { return cmp.Compare(a.ID, b.ID) })
	return uses
}

// DatasetAt returns a dataset that a user may use and whose directory contains dir on some machine,
// preferably their own, or nil.
func (v View) DatasetAt(user, dir string) (found *Dataset) {
	for d := range v.Datasets() {
		if subpath.Within(dir, d.Path) && v.MayUseDataset(user, d) && (found == nil || d.Owner == user) {
			found = d
		}
	}
	return found
}
