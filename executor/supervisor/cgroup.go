package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/cgroup"
	"github.com/deveronica/cvlab/executor/container"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// These files are separate from attempt.json and pid.json, because a node that is rolled back
// rejects records with unknown fields. They are not synced, since they matter for one boot only.
const (
	PlanFile   = "limits.json"  // a cgroup.Plan, written by the node before the launch
	GroupsFile = "cgroups.json" // cgroup.Paths, written by the supervisor before pid.json
)

// GroupName returns the name of an attempt's cgroup.
func GroupName(token, nonce string) string { return "cvlab-" + token + "-" + Mark(nonce) }

// WritePlan stores the limits for the supervisor of the prepared attempt in dir.
func WritePlan(dir string, plan cgroup.Plan) error { return writeJSON(dir, PlanFile, plan) }

func writeJSON(dir, name string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return writeFile(filepath.Join(dir, name), data, false)
}

// readJSON leaves v unchanged if the file does not exist.
func readJSON(dir, name string, v any) error {
	f, err := OpenRegular(filepath.Join(dir, name), os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(json.NewDecoder(io.LimitReader(f, 1<<16)).Decode(v), f.Close())
}

// createGroup creates the job's cgroup as far as the machine allows. The job runs in any case.
func (s *standing) createGroup() {
	var plan cgroup.Plan
	if err := readJSON(s.path, PlanFile, &plan); err != nil {
		s.log.Warn("read the job's limits", "error", err)
	}
	if c := s.rec.Container; c != nil && plan.Limits != (cgroup.Limits{}) {
		c.CPUShares, c.Memory = plan.Limits.Shares(), plan.Limits.Memory
	}
	var err error
	if s.group, err = cgroup.Create(context.Background(), GroupName(s.rec.Token, s.rec.Nonce), plan); err != nil {
		s.log.Info("the job's cgroup is missing or incomplete; the node polls /proc instead", "error", err)
	}
	if s.group != nil && plan.Parent.Name != "" {
		if err := writeJSON(s.path, GroupsFile, s.group.Paths()); err != nil {
			s.log.Warn("record the job's cgroup", "error", err)
		}
	}
}

// ReadGroups returns the cgroup directories that the supervisor in dir has recorded, if any.
func ReadGroups(dir string) (paths cgroup.Paths, err error) {
	err = readJSON(dir, GroupsFile, &paths)
	return paths, err
}

// openGroup returns the cgroup of the attempt in dir, or nil if it has none.
func openGroup(dir string, rec Record) *cgroup.Group {
	paths, err := ReadGroups(dir)
	if err != nil || paths == nil {
		life, _ := ReadLife(dir) // without it, there is no path
		paths = cgroup.Paths{cgroup.Unified: life.Cgroup}
	}
	return cgroup.Open(GroupName(rec.Token, rec.Nonce), paths)
}

// killGroup sends SIGKILL to the processes in a group, one by one if the kernel has no better way.
func killGroup(g *cgroup.Group) {
	if g.Kill() {
		return
	}
	var found []Proc
	for _, pid := range g.Processes() {
		if s, err := proc.Of(pid).Stat(); err == nil {
			found = append(found, s.ID)
		}
	}
	// The second listing proves that a PID was not reused before its start time was read.
	members := g.Processes()
	for _, p := range found {
		if slices.Contains(members, p.PID) {
			_ = signalProc(p, unix.SIGKILL) // already gone, or killed in the next round
		}
	}
}

// leavesGroup reports whether the job runs outside the attempt's cgroup. Docker and Podman put a
// container into a group of their own.
func leavesGroup(rec Record) bool {
	return rec.Container != nil && rec.Container.Runtime.Kind != container.Apptainer
}

// NewMeter returns a meter for the running attempt in dir. It does not involve the supervisor, so
// it works for supervisors of any version.
func NewMeter(dir string, rec Record) (*cgroup.Meter, error) {
	life, err := ReadLife(dir)
	if err != nil {
		return nil, fmt.Errorf("measure attempt: %w", err)
	}
	root := life.Supervisor
	alive := func() bool {
		s, err := root.Dir().Stat()
		return err == nil && s.ID == root && s.State != 'Z'
	}
	var group *cgroup.Group
	if !leavesGroup(rec) {
		group = openGroup(dir, rec)
	}
	docker := rec.Container != nil && rec.Container.Runtime.Kind == container.Docker
	list := func() (pids []int) {
		all := proc.Descendants(root.PID)
		if docker {
			all = append(all, markedElsewhere(all, Mark(rec.Nonce))...)
		}
		if !alive() {
			return nil
		}
		for _, s := range all {
			pids = append(pids, s.PID)
		}
		return pids
	}
	return cgroup.NewMeter(group, cgroup.Tree{Reaper: root.PID, Alive: alive, List: list}), nil
}
