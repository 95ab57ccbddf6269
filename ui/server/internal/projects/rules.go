package projects

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Limits of a preview.
const (
	previewRuns    = 10
	previewTime    = 5 * time.Second
	previewSamples = 4
	sampleLength   = 300
)

// PreviewRules responds with what rules would find, and changes nothing. An invalid rule is not an
// error, because an editor sends unfinished ones.
func (s *Handlers) PreviewRules(w http.ResponseWriter, r *http.Request, q api.RulesRequest) error {
	v := s.View(r)
	if err := checkDefaults(v, q.Project, nil); err != nil {
		return err
	}
	rules, err := parseRules(q.Rules)
	if err != nil {
		problem := api.NewProblem("", message.Of(err), ruleExample())
		return handler.Answer(w, http.StatusOK, api.RulesPreview{Rules: []api.RulePreview{}, Warnings: []api.Problem{}, Problem: &problem})
	}
	preview := s.preview(r, v, q, rules)
	if metric, changes := ruledGoal(s.scoringOf(r, q.Project), q.Rules, nil); changes {
		preview.Metric = metric
		preview.Goal = string(metricname.GuessGoal(metric))
	}
	return handler.Answer(w, http.StatusOK, preview)
}

func ruleExample() message.Message { return message.New("rules.example", "rule", printed.ExampleRule) }

func parseRules(texts []string) (rules []*printed.Rule, err error) {
	if len(texts) > fsm.MaxRules {
		return nil, message.Err("rules.too_many", "limit", fsm.MaxRules, "length", fsm.MaxRuleLength)
	}
	for _, text := range texts {
		rule, err := printed.ParseRule(text)
		if err != nil {
			return nil, message.Err("rules.invalid", "rule", message.Clip(text, 60), "problem", message.Of(err))
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// ruledGoal returns the metric that a project's goal gets from a change of its rules, and reports
// whether that differs from the current one. A goal that a user chose never changes.
func ruledGoal(p fsm.Scoring, add, remove []string) (metric string, changes bool) {
	metric = printed.RuledGoal(fsm.Retag(p.Rules, add, remove))
	return metric, metric != p.Metric && (p.MetricOfRule || (p.Metric == "" && len(add) > 0))
}

// patchRules adds the rules of a patch to c, with the goal that follows from them. It returns the
// added rules.
func patchRules(c *fsm.SetProject, p api.ProjectPatch, current fsm.Scoring, project *fsm.Project) ([]*printed.Rule, error) {
	c.AddRules = *cmp.Or(p.AddRules, new([]string))
	c.RemoveRules = *cmp.Or(p.RemoveRules, new([]string))
	c.RemoveRules = slices.DeleteFunc(c.RemoveRules, func(rule string) bool { return !slices.Contains(current.Rules, rule) })
	if err := keepCommonRules(c, project); err != nil {
		return nil, err
	}
	rules, err := parseRules(c.AddRules)
	if err != nil {
		return nil, api.NewError(http.StatusUnprocessableEntity, message.Of(err), ruleExample())
	}
	metric, changes := ruledGoal(current, c.AddRules, c.RemoveRules)
	if c.Metric != nil || !changes {
		return rules, nil
	}
	goal := cmp.Or(*cmp.Or(c.Goal, new(fsm.Goal)), fsm.Goal(metricname.GuessGoal(metric)))
	if goal == "" {
		if slices.Contains(printed.RuledMetrics(c.AddRules), metric) {
			return nil, api.NewError(http.StatusUnprocessableEntity, message.New("rules.no_direction", "metric", metric), message.New("rules.give_direction"))
		}
		metric = "" // the goal's rule was removed
	}
	c.Metric = &metric
	c.Goal = &goal
	c.MetricOfRule = metric != ""
	return rules, nil
}

// preview searches the output of a project's newest runs, and the files that they print to.
func (s *Handlers) preview(r *http.Request, v fsm.View, q api.RulesRequest, rules []*printed.Rule) api.RulesPreview {
	caller := handler.CallerOf(r)
	files := s.Gate.ForUser(caller.User, handler.IsAdmin(s.Cluster.State().View(), caller))
	ctx, cancel := context.WithTimeout(r.Context(), previewTime)
	defer cancel()
	out := api.RulesPreview{Rules: []api.RulePreview{}, Warnings: []api.Problem{}}
	for _, text := range q.Rules {
		out.Rules = append(out.Rules, api.RulePreview{Rule: text, Samples: []api.RuleSample{}})
	}
	for _, a := range previewAttempts(v, q, fsm.Scope{Project: q.Project, User: s.scorer(r, q.Project)}) {
		found := func(_ []byte, matches []printed.RuleMatch) {
			for _, m := range matches {
				addSample(&out.Rules[m.Rule], a.Experiment, m)
			}
		}
		var err error
		for _, name := range append([]string{runs.Output}, a.Logs...) {
			err = errors.Join(err, scanLog(ctx, files, a, name, printed.NewRuleScanner(rules, found)))
		}
		if err == nil {
			out.Runs++
		} else {
			out.Warnings = append(out.Warnings, api.NewProblem("", message.New("rules.not_searched", "experiment", a.Experiment)))
		}
		if ctx.Err() != nil {
			break
		}
	}
	if out.Runs == 0 && len(out.Warnings) == 0 {
		out.Warnings = append(out.Warnings, api.NewProblem("", message.New("rules.no_output", "project", q.Project)))
		return out
	}
	for _, rule := range out.Rules {
		if rule.Matches == 0 {
			out.Warnings = append(out.Warnings, api.NewProblem("", message.New("rules.no_match", "rule", rule.Rule, "runs", out.Runs), message.New("rules.copy_line")))
		}
	}
	return out
}

// previewAttempts returns the attempts whose output a preview searches.
func previewAttempts(v fsm.View, q api.RulesRequest, scope fsm.Scope) (list []*fsm.Attempt) {
	add := func(e *fsm.Experiment) {
		if e == nil || e.Hidden || !scope.Has(e) {
			return
		}
		if a := v.ResultAttempt(e); a != nil && !slices.ContainsFunc(list, func(b *fsm.Attempt) bool { return b.Token == a.Token }) {
			list = append(list, a)
		}
	}
	add(v.Experiment(q.Experiment))
	for e := range v.Newest() {
		add(e)
		if len(list) == previewRuns {
			break
		}
	}
	return list
}

// scanLog passes a file of an attempt to a scanner. Samples show its lines, so it is masked.
func scanLog(ctx context.Context, files runaccess.Files, a *fsm.Attempt, name string, scanner *printed.RuleScanner) error {
	f, err := files.Open(ctx, runs.Of(a), name)
	if err != nil {
		return err
	}
	defer f.Close()
	buf := make([]byte, 256<<10)
	for offset := int64(0); offset < f.Size; {
		n, err := f.ReadAt(buf[:min(int64(len(buf)), f.Size-offset)], offset)
		if n == 0 || ctx.Err() != nil {
			return errors.Join(io.ErrUnexpectedEOF, err, ctx.Err())
		}
		scanner.Scan(buf[:n])
		offset += int64(n)
	}
	scanner.EndLine()
	return nil
}

// addSample counts a match, and keeps it if it is among the first or is the latest.
func addSample(p *api.RulePreview, experiment uint64, m printed.RuleMatch) {
	text := strings.TrimSpace(strings.ToValidUTF8(string(m.Text), "?"))
	sample := api.RuleSample{Experiment: experiment, Line: m.Line, Text: message.Clip(text, sampleLength), Values: map[string]api.Number{}}
	for name, value := range m.Values {
		sample.Values[name] = api.Number(value)
	}
	p.Matches++
	p.Samples = append(p.Samples[:min(len(p.Samples), previewSamples-1)], sample)
}
