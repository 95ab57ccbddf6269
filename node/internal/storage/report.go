package storage

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

const (
	// How long a report on all machines, and one on a single machine, may survey experiments.
	briefly, thoroughly = 200 * time.Millisecond, 2 * time.Second
	// responseTime is how much longer a machine may take to respond.
	responseTime = 2 * time.Second
	// maxOwners and maxLargest limit the lists of a report.
	maxOwners, maxLargest = 10, 100
)

// Report implements server.Storage.
func (s *Service) Report(ctx context.Context, v fsm.View, node string) api.Storage {
	nodes := slices.Collect(v.Nodes())
	within := briefly
	if node != "" {
		nodes = []*fsm.Node{v.Node(node)}
		within = thoroughly
	}
	var report api.Storage
	var senders map[string]answer
	var work sync.WaitGroup
	work.Go(func() { report.Users, report.Projects = largestOwners(v, node) })
	work.Go(func() {
		online := s.Trees.Online()
		senders = s.askAll(ctx, slices.Collect(maps.Keys(online)), question{Safe: online, Outcomes: true})
	})
	report.Machines = s.machines(ctx, v, nodes, within)
	work.Wait()
	for i := range report.Machines {
		adviseOnCopies(v, &report.Machines[i], senders)
	}
	return report
}

// adviseOnCopies says why copies to a machine fail, unless it is offline or short of space anyway.
// A later success of any sender shows that it has recovered.
func adviseOnCopies(v fsm.View, m *api.MachineStorage, senders map[string]answer) {
	var newest archive.Outcome
	var sender *fsm.Node
	for id, a := range senders {
		if o := a.Outcomes[m.NodeID]; o.At.After(newest.At) {
			newest = o
			sender = v.Node(id)
		}
	}
	seemsFine := m.Disk != nil && m.Advice == ""
	if seemsFine && sender != nil && newest.Cause != "" {
		m.Advice = m.Codes.Say("advice", message.New("storage.copies_fail", "node", m.Node, "sender", sender.Name, "cause", newest.Cause))
	}
}

// Gauges implements server.Storage.
func (s *Service) Gauges(ctx context.Context, v fsm.View) []api.MachineStorage {
	online := s.Trees.Online()
	return s.machines(ctx, v, slices.DeleteFunc(slices.Collect(v.Nodes()), func(n *fsm.Node) bool { return !online[n.ID] }), 0)
}

// machines asks some machines about themselves, and the others about those that do not respond.
func (s *Service) machines(ctx context.Context, v fsm.View, nodes []*fsm.Node, within time.Duration) []api.MachineStorage {
	slices.SortFunc(nodes, func(a, b *fsm.Node) int { return cmp.Compare(a.Name, b.Name) })
	online := s.Trees.Online()
	online[s.self] = true
	list := make([]api.MachineStorage, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		asking.Go(func() {
			var a answer
			if online[n.ID] {
				a = s.askAll(ctx, []string{n.ID}, question{Safe: online, Within: within})[n.ID]
			}
			if a.Disk == nil {
				a.Only = s.absent(ctx, n.ID, online, within)
			}
			list[i] = api.MachineStorage{Node: n.Name, NodeID: n.ID, Disk: a.Disk, Downloads: a.Downloads, AtRisk: describe(v, n.ID, a.Only)}
			if within > 0 {
				describeUncopied(v, &list[i])
			}
			if a.Disk != nil && raftlog.DiskState(a.Disk.State).Short() {
				list[i].Advice = list[i].Codes.Say("advice", advise(a.Disk))
			}
		})
	}
	asking.Wait()
	return list
}

// askAll returns the responses of the machines that respond in time.
func (s *Service) askAll(ctx context.Context, nodes []string, q question) map[string]answer {
	ctx, cancel := context.WithTimeout(ctx, q.Within+responseTime)
	defer cancel()
	answers := map[string]answer{}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, node := range nodes {
		asking.Go(func() {
			a, err := ask(ctx, s, node, surveyPath, q, s.survey)
			if err != nil {
				s.Logger.DebugContext(ctx, "a machine did not report its storage", "node", node, "error", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			answers[node] = a
		})
	}
	asking.Wait()
	return answers
}

// absent returns what only a machine that does not respond may have: what the others lack of the
// experiments that they know, and the attempts that none of them knows, wherever those ran.
func (s *Service) absent(ctx context.Context, node string, online map[string]bool, within time.Duration) (x exposure) {
	v := s.view()
	safe := without(online, node)
	ranOn := map[string][]*fsm.Attempt{node: nil}
	for a, p := range v.PartsWithFiles() {
		lostBefore := p.DiskFinal && p.DiskBytes == 0
		mayHaveMoved := !safe[p.Node] && !p.Open() && !lostBefore
		if !p.StartedAt.IsZero() && (p.Node == node || mayHaveMoved) {
			ranOn[p.Node] = append(ranOn[p.Node], a)
		}
	}
	answers := s.askAll(ctx, slices.Collect(maps.Keys(safe)), question{About: node, Safe: safe, Within: within})
	for _, a := range answers {
		x.Runs, x.Running = append(x.Runs, a.Only.Runs...), append(x.Running, a.Only.Running...)
		x.Trees = a.Only.Trees
		x.Unchecked = max(x.Unchecked, a.Only.Unchecked)
	}
	for origin, attempts := range ranOn {
		about := answers
		if origin != node {
			about = s.askAll(ctx, slices.Collect(maps.Keys(answers)), question{About: origin, Safe: safe})
		}
		listed := map[fsm.Token]bool{}
		for _, a := range about {
			for _, token := range a.Listed {
				listed[token] = true
			}
		}
		for _, a := range attempts {
			if !listed[a.Token] {
				x.Runs = append(x.Runs, archive.Exposed{Experiment: a.Experiment})
			}
		}
	}
	return x.settled(v, node)
}

// advise names what keeps a disk from accepting runs, and the remedy.
func advise(d *api.DiskUse) message.Message {
	floor := bytesize.Fixed(d.Floor)
	// Caches on another disk are no part of this one's total.
	caches := max(0, min(d.Datasets+d.Environments, d.Total-d.Free-d.RunFiles-d.Copies-d.Other))
	own := d.RunFiles + d.Copies + caches
	switch largest := max(d.RunFiles, d.Copies, caches); {
	case d.NoInodes && d.Free >= d.Floor:
		return message.New("storage.cause_inodes", "free", bytesize.Fixed(d.Free))
	case d.State == string(raftlog.DiskFull) && d.Free > 2*d.Floor:
		return message.New("storage.cause_unwritable", "free", bytesize.Fixed(d.Free))
	case d.Downloads > max(own, d.Other-d.Downloads):
		return message.New("storage.cause_downloads", "floor", floor, "size", bytesize.Fixed(d.Downloads))
	case d.Other > own:
		return message.New("storage.cause_other", "floor", floor, "size", bytesize.Fixed(d.Other), "own", bytesize.Fixed(own))
	case largest == d.RunFiles:
		return message.New("storage.cause_runs", "floor", floor)
	case largest == caches:
		return message.New("storage.cause_caches", "floor", floor, "size", bytesize.Fixed(caches))
	}
	return message.New("storage.cause_copies", "floor", floor, "size", bytesize.Fixed(d.Copies))
}

// describe returns an exposure as the user of a view may see it.
func describe(v fsm.View, node string, x exposure) api.AtRisk {
	out := api.AtRisk{
		Experiments: x.experiments(), Largest: []api.RunAtRisk{}, Trees: []api.TreeAtRisk{},
		Code: len(x.Code), Running: api.NonNil(x.Running), Unchecked: x.Unchecked,
	}
	presenter := present.New(v)
	for _, run := range slices.SortedStableFunc(slices.Values(x.Runs), func(a, b archive.Exposed) int { return cmp.Compare(b.Bytes, a.Bytes) }) {
		out.Bytes += run.Bytes
		out.NoRoom = out.NoRoom || run.NoRoom
		if len(out.Largest) == maxLargest {
			continue
		}
		if e := v.Experiment(run.Experiment); e != nil {
			out.Largest = append(out.Largest, api.RunAtRisk{ID: e.ID, Name: presenter.Name(e), User: e.User, Project: e.Project, Bytes: run.Bytes, Files: run.Files})
		}
	}
	kinds := map[fsm.TreeKind]int{}
	for _, id := range x.Trees {
		t := v.Tree(id)
		if h := t.Holder(node); h != nil {
			kinds[t.Kind]++
			out.Bytes += int64(t.Bytes)
			out.Trees = append(out.Trees, api.TreeAtRisk{Kind: string(t.Kind), Name: v.TreeName(t), User: t.User(), Bytes: int64(t.Bytes), Original: h.Original})
		}
	}
	var parts []message.Message
	for _, part := range []struct {
		code  string
		count int
	}{
		{"storage.runs", len(x.Runs)}, {"storage.datasets", kinds[fsm.TreeDataset]},
		{"storage.environments", kinds[fsm.TreeEnvironment]}, {"storage.code", len(x.Code)},
	} {
		if part.count > 0 {
			parts = append(parts, message.New(part.code, "count", part.count))
		}
	}
	if len(parts) > 0 {
		out.Summary = out.Codes.Say("summary", message.New("storage.at_risk", "parts", parts, "size", bytesize.Short(out.Bytes)))
	}
	return out
}

func summary(x api.AtRisk) message.Message { return x.Codes.Of("summary", x.Summary) }

// largestOwners returns the largest users and projects of the cluster, or of one machine.
func largestOwners(v fsm.View, node string) (users, projects []api.DiskOwner) {
	byUser, byProject := map[string]uint64{}, map[string]uint64{}
	if node == "" {
		for subject, disk := range v.Disks() {
			byUser[subject.User] += disk.Total()
			if v.HidesProject(subject.Project) {
				subject.Project = v.Project(subject.Project).AliasName()
			}
			byProject[subject.Project] += disk.Total()
		}
		return largest(byUser), largest(byProject)
	}
	for a, p := range v.PartsWithFiles() {
		if p.Node == node {
			e := v.Experiment(a.Experiment)
			byUser[e.User] += p.DiskBytes
			byProject[e.Project] += p.DiskBytes
		}
	}
	return largest(byUser), largest(byProject)
}

func largest(sizes map[string]uint64) []api.DiskOwner {
	list := []api.DiskOwner{}
	for name, bytes := range sizes {
		if name != "" && bytes > 0 {
			list = append(list, api.DiskOwner{Name: name, Bytes: bytes})
		}
	}
	slices.SortFunc(list, func(a, b api.DiskOwner) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name))
	})
	return list[:min(len(list), maxOwners)]
}
