package trainings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/analysis"
)

// The parameters that cvlab adds to tell trainings apart.
const (
	programKey = "program"
	placeKey   = "script"
	foldKey    = "fold"
	stageKey   = "stage"
)

// The roles of api.SettingKey.
const (
	seedRole  = "seed"
	labelRole = "label"
)

// Limits of what the state holds.
const (
	maxParams   = 16
	maxPrograms = 8
	maxNamed    = 3   // problems in a warning
	maxError    = 300 // characters
	maxProgram  = 60
)

// Describe sets the fields Trainings, Shared, Warning and Caveat of a run's results. The trainings
// have no results yet. mask finds secrets in their parameters, and hide removes them from what the
// programs have said.
func (s *Set) Describe(r *fsm.Results, mask credential.Mask, hide func(string) string) {
	r.Trainings = make([]fsm.Training, len(s.List))
	var programs []string
	for i, t := range s.List {
		r.Trainings[i] = fsm.Training{Program: t.last().name(), State: t.state, Evaluates: t.last().hasValues && !t.trains(), Log: t.last().log()}
		if !slices.Contains(programs, r.Trainings[i].Program) {
			programs = append(programs, r.Trainings[i].Program)
		}
	}
	for _, program := range programs {
		if shared := s.tellApart(r.Trainings, program, mask, len(programs) > 1); shared != "" && len(r.Shared) < maxPrograms {
			r.Shared = append(r.Shared, shared)
		}
	}
	s.describeProblems(r, hide)
}

func (s *Set) describeProblems(r *fsm.Results, hide func(string) string) {
	var problems []message.Message
	var unnamed int
	for i, t := range s.List {
		x := &r.Trainings[i]
		switch x.Problem = t.problem(hide); {
		case x.Problem.IsZero():
		case len(problems) == maxNamed, i > 0 && !x.State.Unfinished() && x.Problem == r.Trainings[i-1].Problem:
			unnamed++
		default:
			problems = append(problems, s.about(r, i, x.Problem))
		}
	}
	if unnamed > 0 {
		problems = append(problems, message.New("training.more", "count", unnamed))
	}
	var others []message.Message
	add := func(m message.Message) {
		if len(others) < maxNamed && !slices.Contains(others, m) {
			others = append(others, m)
		}
	}
	for _, x := range s.failures {
		add(message.New("training.program", "program", x.name(), "problem", x.failure(hide)))
	}
	for i, t := range s.List {
		for _, m := range t.caveats(hide) {
			add(m)
		}
		switch x := t.last(); {
		case t.state != fsm.TrainingFinished:
		case x.suspect != nil:
			add(s.about(r, i, message.New("training.suspect", "program", x.suspect.name(), "problem", x.suspect.failure(hide))))
		case s.mayIncludeOthers(t):
			add(s.about(r, i, message.New("training.quotes")))
		case x.mayBeKilled:
			add(s.about(r, i, message.New("training.unobserved")))
		case x.lacksEnd, s.lacksValues(t):
			add(s.about(r, i, message.New("training.buffered")))
		case s.mayHaveReplacedAnother(t):
			add(message.New("training.replaced"))
		}
	}
	if s.omitted {
		others = append(others, message.New("training.too_many", "most", fsm.MaxTrainings))
	}
	if s.removed != "" && !s.HasSeveral() { // several trainings read only files that exist
		others = append(others, message.New("training.removed", "file", message.Clip(hide(s.removed), maxError)))
	}
	if slices.ContainsFunc(s.List, (*Training).mayHaveUnreadPeers) {
		others = append(others, message.New("training.other_machines"))
	}
	r.Warning, r.Caveat = message.All(slices.Concat(problems, others)), message.All(others)
}

// about returns a sentence on a problem of the training with index i.
func (s *Set) about(r *fsm.Results, i int, problem message.Message) message.Message {
	label := r.Trainings[i].Label()
	if s.HasSeveral() {
		return message.New("training.numbered", "number", i+1, "label", label, "problem", problem)
	}
	return message.New("training.only", "label", label, "problem", problem)
}

// mayHaveUnreadPeers reports whether the run's other machines may have trainings of their own.
func (t *Training) mayHaveUnreadPeers() bool {
	a := t.attempts[len(t.attempts)-1]
	return a.Gang && a.Script && t.trains() && t.last().Local
}

func (x *execution) name() string {
	return message.Clip(strings.Join(strings.Fields(cmp.Or(x.Program, "command")), " "), maxProgram)
}

// tellApart sets the Params of a program's trainings, and returns the parameters that they share.
func (s *Set) tellApart(all []fsm.Training, program string, mask credential.Mask, named bool) (shared string) {
	hasPasses := slices.ContainsFunc(s.List, func(t *Training) bool { return t.Name() == program && t.described().pass > 0 })
	var members []int
	var lists, parsed [][]spec.Parameter
	for i, t := range s.List {
		if all[i].Program != program {
			continue
		}
		x := t.described()
		got := spec.Received{Program: program, Parameters: append([]spec.Parameter{parameter(placeKey, x.Place)}, x.Values...)}
		if hasPasses {
			got.Parameters = slices.Insert(got.Parameters, 0, t.label())
		}
		list := spec.DecodeReceived(got.Encode(mask)).Parameters // without secrets
		members, lists = append(members, i), append(lists, list)
		if x.Parsed {
			parsed = append(parsed, list)
		}
	}
	// A training that has failed before its parser ran would have had the same defaults.
	for _, p := range tableOf(parsed).Same() {
		for k := range lists {
			lists[k] = append(lists[k], spec.Parameter{Key: p.Key, Value: p.Value})
		}
	}
	table := tableOf(lists)
	roles := map[string]string{}
	for _, k := range table.Keys() {
		roles[k.Key] = k.Role
	}
	commands := map[string][]string{}
	numbers := make([]int, len(members))
	for k, i := range members {
		params := filter(table.Settings(k), func(p fsm.Param) bool { return roles[p.Key] != labelRole })
		isTruncated := len(params) > maxParams
		all[i].Params = params[:min(len(params), maxParams)]
		// Trainings with the same parameters are repetitions only if nothing else differs either.
		x := s.List[i].described()
		key := textOf(all[i].Params)
		command := fmt.Sprint(x.identity(), x.Digest, x.authors, max(1, x.pass))
		if !slices.Contains(commands[key], command) {
			commands[key] = append(commands[key], command)
		}
		numbers[k] = slices.Index(commands[key], command) + 1
		if isTruncated {
			numbers[k] = k + 1
		}
	}
	for k, i := range members {
		var params []fsm.Param
		if named {
			params = append(params, paramOf(parameter(programKey, program)))
		}
		if params = append(params, all[i].Params...); slices.Max(numbers) > 1 {
			labels := filter(table.Settings(k), func(p fsm.Param) bool { return roles[p.Key] == labelRole })
			params = append(params, paramOf(parameter(fsm.TrainingKey, numbers[k])))
			params = append(params, labels[:min(len(labels), 1)]...)
		}
		all[i].Params = params
	}
	same := filter(unique(lists[0]), func(p spec.Parameter) bool { return roles[p.Key] == "" && p.Key != placeKey })
	return spec.Received{Program: program, Parameters: same}.Encode(mask)
}

// described returns the first execution that knows most about the parameters. Later ones may
// resume.
func (t *Training) described() *execution {
	parsed := slices.IndexFunc(t.executions, func(x *execution) bool { return x.Parsed })
	split := slices.IndexFunc(t.executions, func(x *execution) bool { return x.pass > 0 })
	return t.executions[max(0, parsed, split)]
}

// unique returns the first parameter with each key.
func unique(list []spec.Parameter) []spec.Parameter {
	seen := map[string]bool{}
	return filter(list, func(p spec.Parameter) bool {
		isNew := !seen[p.Key]
		seen[p.Key] = true
		return isNew
	})
}

func paramOf(p spec.Parameter) fsm.Param { return fsm.Param{Key: p.Key, Value: p.Value} }

func textOf(params []fsm.Param) (text string) {
	for _, p := range params {
		text += p.Key + "=" + string(p.Value) + "\n"
	}
	return text
}

// tableOf compares lists of parameters as tables compare runs.
func tableOf(lists [][]spec.Parameter) *analysis.Table {
	trials := make([]analysis.Trial, len(lists))
	for i, list := range lists {
		for _, p := range unique(list) {
			trials[i].Settings = append(trials[i].Settings, paramOf(p))
		}
	}
	return analysis.NewTable(trials)
}

// problem returns why a training is unfinished or has no values, or zero.
func (t *Training) problem(hide func(string) string) message.Message {
	for _, x := range slices.Backward(t.executions) {
		if t.state.Unfinished() && t.state != fsm.TrainingCutOff && x.state == t.state {
			return x.failure(hide)
		}
	}
	switch x := t.last(); {
	case t.state == fsm.TrainingCutOff:
		return message.New("training.cut_off")
	case t.Run != nil:
	case x.isMixed:
		return message.New("training.mixed")
	case x.isUnreadable() && t.state == fsm.TrainingFinished:
		return message.New("training.unreadable")
	}
	return message.Message{}
}

// failure says how an execution has ended.
func (x *execution) failure(hide func(string) string) message.Message {
	text := message.Clip(strings.Join(strings.Fields(hide(x.Error)), " "), maxError)
	hasExited := x.Ended > 0 && !x.Killed
	lacksFailingCode := x.Code == 0 && (x.Began == 0 || hasExited || x.pass > 0)
	switch {
	case x.state == fsm.TrainingFinished:
		return message.New("training.unaccounted")
	case x.state == fsm.TrainingCutOff:
		return message.New("training.cut_off")
	case x.state == fsm.TrainingKilled:
		return message.New("training.killed")
	case text != "" && lacksFailingCode:
		return message.New("training.traceback", "error", text)
	case text != "":
		return message.New("training.failed", "error", text)
	}
	return message.New("training.exited", "code", cmp.Or(x.Code, 1))
}
