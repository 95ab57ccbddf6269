package submit

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// surveyTime is how long a submission waits to learn whether any machine can start it.
const surveyTime = 2 * time.Second

// machinesAllow rejects a submission that only machines closed to the caller could run.
func machinesAllow(v fsm.View, r *http.Request, s *fsm.Spec) error {
	if closed := sched.Closed(v, handler.CallerOf(r).User, s); !closed.IsZero() {
		return api.NewError(http.StatusForbidden, closed, message.New("cluster.accounts_closed_hint"))
	}
	return nil
}

// suppliesRemoved rejects a copy of a restored submission that still lacks its credentials.
func suppliesRemoved(s *fsm.Spec) error {
	if names := spec.Removed(s); len(names) > 0 {
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.removed_from_backup", "keys", names), message.New("api.removed_from_backup_hint"))
	}
	return nil
}

// prerequisite returns what a spec needs to find on its machine, and the message for its absence.
// The message is zero if there is nothing to check.
func prerequisite(s *fsm.Spec) (q EnvironmentQuery, absent message.Message) {
	q = EnvironmentQuery{Environment: s.Environment, Active: s.ActiveEnvironments}
	switch {
	case s.Image != "" || slices.ContainsFunc(s.Inputs, func(in fsm.Input) bool { return in.Kind == fsm.TreeEnvironment }):
	case len(s.After)+len(s.AfterAny)+len(s.AfterFailure) > 0: // an earlier run may install it
	case s.Environment != "" && s.Environment != fsm.EnvironmentNone:
		return q, message.New("source.no_environment", "environment", s.Environment)
	case s.Script != "" || s.Sbatch || s.Launcher == "torchrun" || s.Env["PATH"] != "":
	case len(s.Command) > 0:
		q.Program = s.Command[0]
	default: // other first words may be the shell's own
		q.Program = strings.TrimSpace(regexp.MustCompile(`^\s*(python[0-9.]*|torchrun) `).FindString(s.Shell))
	}
	// Asking the machines about every sh and sleep would slow down those submissions.
	if _, err := exec.LookPath("/bin/" + q.Program); q.Program == "" || strings.ContainsAny(q.Program, "/{ ") || (err == nil && !strings.HasPrefix(q.Program, "python")) {
		return q, absent
	}
	return q, message.New("source.no_program", "program", q.Program)
}

// warnUnstartable returns a warning if all machines in service that may run a spec report that they
// lack its environment or program. It is no error, since the user may be about to install it.
func (s *Handlers) warnUnstartable(r *http.Request, made *fsm.Spec) []api.Problem {
	v := s.View(r)
	caller := handler.CallerOf(r)
	q, absent := prerequisite(made)
	if absent.IsZero() || s.Environments == nil || !caller.Role.Allows(fsm.Member) {
		return nil
	}
	q.User = caller.User
	q.Admin = caller.Role.Allows(fsm.Admin)
	eligible := func(n *fsm.Node) bool {
		return !n.NoExec && !n.Draining && len(n.GPUs) >= made.Device.Count && slices.Contains([]string{"", n.ID, n.Name}, made.Device.Node)
	}
	online := s.Environments.Online()
	nodes := slices.DeleteFunc(slices.Collect(v.Nodes()), func(n *fsm.Node) bool { return !online[n.ID] })
	if !slices.ContainsFunc(nodes, eligible) {
		return nil // the planner explains that
	}
	survey, cancel := context.WithTimeout(r.Context(), surveyTime)
	defer cancel()
	g, ctx := errgroup.WithContext(survey)
	sources := make([]string, len(nodes))
	for i, n := range nodes {
		g.Go(func() error {
			found, err := s.findPrerequisite(ctx, n.ID, q, made.Exported["PATH"])
			if eligible(n) && (err != nil || found.Path != "") {
				return errMayStart
			}
			if found.Path != "" && q.Program == "" {
				sources[i] = cmdline.ShellWord(n.Name + ":" + found.Path)
			}
			return nil
		})
	}
	if g.Wait() != nil {
		return nil
	}
	if q.Program == "python" {
		q.Program = "python3"
		found, err := s.Environments.FindEnvironment(survey, nodes[slices.IndexFunc(nodes, eligible)].ID, q)
		if err == nil && found.Path != "" {
			return []api.Problem{api.NewProblem("", absent, message.New("source.hint_python3"))}
		}
	}
	if t := s.latestSnapshot(v, q.User, func(*fsm.Tree) bool { return true }); t != nil {
		sources = append(sources, cmdline.ShellWord(v.EnvironmentSource(t)))
	}
	return []api.Problem{api.NewProblem("", absent, message.New("source.hint_name_machine", "source", cmp.Or(append(sources, "MACHINE:DIRECTORY")...)))}
}

// findPrerequisite is FindEnvironment, but also looks for a program in the terminal's PATH.
func (s *Handlers) findPrerequisite(ctx context.Context, node string, q EnvironmentQuery, search string) (FoundEnvironment, error) {
	program := q.Program
	found, err := s.Environments.FindEnvironment(ctx, node, q)
	for _, dir := range filepath.SplitList(search) {
		if program == "" || err != nil || found.Path != "" {
			break
		}
		q.Program = filepath.Join(dir, program)
		found, err = s.Environments.FindEnvironment(ctx, node, q)
	}
	return found, err
}

// errMayStart ends a survey at the first machine that has, or may have, the prerequisite.
var errMayStart = errors.New("a machine may start it")
