//go:build full

package model

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
)

// restore restores an ended attempt on m and checks the result, which is empty after an error.
func (l *lab) restore(m *machine, a *attempt, into string) (got tree, complete bool) {
	due := true // all of the final directory is reachable
	for name := range a.last().regular() {
		due = due && l.due(a, name)
	}
	restored, err := m.archive.Restore(l.t.Context(), a.run, into, isBookkeeping)
	if err != nil {
		switch {
		case due && l.awaitRedial():
			return l.restore(m, a, into)
		case due:
			l.violate("3: a restore fails", "%v on %s: %v", a, m.id, err)
		case errors.Is(err, fs.ErrNotExist) && !l.allUp() && len(a.excused) == 0:
			l.violate("5: a loss is reported during an outage", "restore of %v: %v", a, err)
		}
		l.must(os.RemoveAll(into))
		return tree{}, false
	}
	got = l.readTree(into)
	r := reportOf(restored)
	class := l.judgeState(a, got, r, due)
	if class == "" {
		class = l.judgeReport(a, got, r, due)
	}
	if class != "" {
		l.violate(class, "%v on %s: state %d, differs from the final one in %v, %+v",
			a, m.id, a.stateOf(got), got.diff(a.last().tree), r)
	}
	l.checkChangeTimes(a, got, into)
	return got, r.complete
}

// stateOf returns the index of the last state that equals t, or -1.
func (a *attempt) stateOf(t tree) int {
	for i, s := range slices.Backward(a.states) {
		if len(s.diff(t)) == 0 {
			return i
		}
	}
	return -1
}

// judgeState returns the rule that a restored directory violates, or "".
func (l *lab) judgeState(a *attempt, got tree, r report, due bool) string {
	for name, f := range got.regular() {
		if !a.wrote(name, f.data) {
			return "3: a restored file has content that it never had"
		}
	}
	at := a.stateOf(got)
	final := len(a.states) - 1
	isAtHome := l.home(a) != nil && !a.degraded
	hasQuiet := a.quiet >= 0 && (isAtHome || (due && !l.strained))
	mustBeFinal := due && !a.last().torn && !a.ambiguous
	switch {
	case mustBeFinal && at != final:
		return "3: the final state is withheld without evidence"
	case !r.complete && (hasQuiet || mustBeFinal):
		return "3: a restore is incomplete although a whole state exists"
	case !r.complete:
		return judgePartial(a, got, r)
	case at < 0:
		return "3: the directory never had the restored state"
	case a.states[at].torn && (hasQuiet || at != final):
		return "3: a torn state is restored"
	case hasQuiet && at < a.quiet:
		return "3: the restored state is older than the last quiet one"
	}
	for name, f := range a.last().regular() {
		if mustBeFinal && name != runs.Output && (got[name] == nil || len(got[name].data) < len(f.data)) {
			return "3: the final state lacks lines of a log"
		}
	}
	return ""
}

// judgePartial requires an incomplete restore to be one state, without the files that it names.
func judgePartial(a *attempt, got tree, r report) string {
	unexplained := func(name string) bool {
		if f := got[name]; f != nil {
			return !f.mode.IsDir() // which may be empty because its files are absent
		}
		return !slices.Contains(r.missing, name) && !slices.Contains(r.heldBack, name)
	}
	for _, s := range a.states {
		if !slices.ContainsFunc(s.diff(got), unexplained) {
			return ""
		}
	}
	return "3: an incomplete restore mixes states or omits files silently"
}

// judgeReport returns the rule that the description of a restored directory violates, or "".
func (l *lab) judgeReport(a *attempt, got tree, r report, due bool) string {
	if !l.finalKnown(a) {
		return ""
	}
	final := a.last().tree
	diff := final.diff(got)
	for _, name := range diff {
		named := slices.Contains(r.heldBack, name) || slices.Contains(r.missing, name)
		if f := final[name]; f != nil && f.mode.IsRegular() && !named {
			return "3: HeldBack omits a file"
		}
	}
	for _, name := range r.heldBack {
		if !isLog(name) && !slices.Contains(diff, name) {
			return "3: HeldBack names a file that was restored"
		}
	}
	switch {
	case len(diff) > 0 && r.final && r.complete:
		return "3: an earlier state is reported as final"
	case len(diff) > 0 && due && !r.evidence:
		return "3: no evidence is reported"
	}
	return ""
}

// checkChangeTimes checks that a program that picks its newest file by change time finds it.
func (l *lab) checkChangeTimes(a *attempt, got tree, dir string) {
	changed := map[string]int64{}
	for name := range got.regular() {
		changed[name] = changeTime(filepath.Join(dir, name))
	}
	for older := range changed {
		for newer := range changed {
			if got[older].modified.Before(got[newer].modified) && changed[older] > changed[newer] {
				l.violate("3: change times are out of order", "%v: %s and %s", a, older, newer)
			}
		}
	}
}
