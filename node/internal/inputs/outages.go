package inputs

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

const (
	// answerTime is how long a file server may take to respond before it counts as silent.
	answerTime = 5 * time.Second
	// surveyEvery is the least time between two surveys of the servers that unfinished runs need.
	surveyEvery = 5 * time.Second
)

// Outages finds the file servers that do not respond, and the submissions that need them. It is
// safe for concurrent use.
type Outages struct {
	*machine
	resurvey signal

	mu      sync.Mutex
	servers map[string]*fileServer // by mount point
	// blocked holds the mount for which a submission waits. suspected holds those entries that no
	// path in the submission explains.
	blocked, suspected map[uint64]string
}

// fileServer is the state of a mount. At most one request is outstanding, since each takes a
// thread.
type fileServer struct {
	askedAt  time.Time
	answered chan struct{} // closed at the end of the last request
	failed   bool          // the last request that ended was not served
	existed  bool          // a request was served, or was late
}

// ask sends a request to a mount unless one is outstanding.
func (o *Outages) ask(mount string) (deadline time.Time, answered <-chan struct{}) {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := cmp.Or(o.servers[mount], &fileServer{})
	if s.answered == nil || chans.IsClosed(s.answered) {
		o.servers[mount] = s
		s.askedAt = time.Now()
		s.answered = make(chan struct{})
		go o.request(mount, s) // it cannot be interrupted
	}
	return s.askedAt.Add(answerTime), s.answered
}

func (o *Outages) request(mount string, s *fileServer) {
	err := error(unix.EINTR)
	for errors.Is(err, unix.EINTR) {
		err = unix.Statfs(mount, new(unix.Statfs_t)) // unlike stat, it is never cached
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	isLate := time.Since(s.askedAt) > answerTime
	s.existed = s.existed || err == nil || isLate
	// An automounter reports an unreachable server like a name that it does not know.
	s.failed = err != nil && !errors.Is(err, os.ErrPermission) && (s.existed || !errors.Is(err, unix.ENOENT))
	close(s.answered)
	if isLate {
		o.resurvey.send()
	}
}

// silentOf returns those of some mounts that do not respond. It waits up to answerTime.
func (o *Outages) silentOf(ctx context.Context, mounts []string) (silent []string) {
	mounts = slices.Compact(slices.Sorted(slices.Values(mounts)))
	deadlines, answers := make([]time.Time, len(mounts)), make([]<-chan struct{}, len(mounts))
	for i, mount := range mounts {
		deadlines[i], answers[i] = o.ask(mount)
	}
	for i, mount := range mounts {
		chans.WaitUpTo(ctx, answers[i], time.Until(deadlines[i]))
		o.mu.Lock()
		if !chans.IsClosed(answers[i]) || o.servers[mount].failed {
			silent = append(silent, mount)
		}
		o.mu.Unlock()
	}
	return silent
}

// serversOf returns the mounts of the file servers that some paths depend on.
func serversOf(table []proc.Mount, paths []string) (mounts []string) {
	for _, path := range paths {
		if mount := localdata.ServerOf(table, path); path != "" && mount != "" {
			mounts = append(mounts, mount)
		}
	}
	return mounts
}

// Silent returns the mounts that do not respond, of those that some paths depend on, or with nil of
// all.
func (o *Outages) Silent(ctx context.Context, paths []string) []string {
	table, _ := proc.Self.Mounts() // without it, no file server is known
	if paths == nil {
		return o.silentOf(ctx, localdata.RemotePoints(table))
	}
	return o.silentOf(ctx, serversOf(table, paths))
}

// pathsOf returns the paths that a run is known to access on this machine.
func (o *Outages) pathsOf(ctx context.Context, user string, s *fsm.Spec) []string {
	paths := append([]string{os.Getenv("HOME")}, s.LocalData...)
	if person, _ := o.personOf(ctx, user); person != nil { // the start reports an error
		paths[0] = person.Home
	}
	for _, m := range spec.PathsOf(s) {
		paths = append(paths, m.Path)
	}
	for _, in := range s.Inputs {
		paths = append(paths, in.Path)
		id, _ := trees.ParseID(in.Tree) // the cache does not know the zero ID
		if info, _ := o.cache.Info(id); !info.Copy {
			paths = append(paths, cmp.Or(directoryOf(info), cmp.Or(o.view().Tree(in.Tree), &fsm.Tree{}).Path))
		}
	}
	return slices.DeleteFunc(paths, func(path string) bool { return path == "" || path[0] != '/' })
}

// blockerOf returns the silent mount, or else the stalled directory, that one of some paths is on.
func (o *Outages) blockerOf(paths, mounts, silent []string) string {
	if i := slices.IndexFunc(mounts, func(mount string) bool { return slices.Contains(silent, mount) }); i >= 0 {
		return mounts[i]
	}
	if i := slices.IndexFunc(paths, o.watch.refuses); i >= 0 {
		return paths[i]
	}
	return ""
}

// Blocks reports whether an experiment needs a file server that does not respond, and if so tells
// the planner. If its start is stuck, any silent server is taken for the cause.
func (o *Outages) Blocks(ctx context.Context, e *fsm.Experiment, s *fsm.Spec, stuck bool) bool {
	table, _ := proc.Self.Mounts() // as in Silent
	if o.isNeedless(table) {
		return false
	}
	paths := o.pathsOf(ctx, e.User, s)
	mounts := serversOf(table, paths)
	blocker := o.blockerOf(paths, mounts, o.silentOf(ctx, mounts))
	var suspects []string
	if blocker == "" && stuck {
		suspects = o.Silent(ctx, nil)
	}
	if (blocker == "" && len(suspects) == 0) || ctx.Err() != nil {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if blocker == "" {
		blocker = suspects[0]
		o.suspected[e.Batch] = blocker
	}
	o.blocked[e.Batch] = blocker
	o.news.announce()
	return true
}

// isNeedless reports whether no outage is possible, as on most machines without a file server.
func (o *Outages) isNeedless(table []proc.Mount) bool {
	return len(localdata.RemotePoints(table)) == 0 && !o.watch.anyStalled()
}

// Run keeps the blocked submissions up to date, until ctx is done.
func (o *Outages) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		// Examining a long queue must take only a small part of a core.
		chans.WaitUpTo(ctx, o.resurvey, max(surveyEvery, 100*o.survey(ctx)))
	}
	return ctx.Err()
}

// survey finds the blocked submissions, and returns how long it has computed.
func (o *Outages) survey(ctx context.Context) time.Duration {
	began := time.Now()
	paths, mounts := map[uint64][]string{}, map[uint64][]string{}
	o.mu.Lock()
	suspected := maps.Clone(o.suspected)
	o.mu.Unlock()
	if table, _ := proc.Self.Mounts(); !o.isNeedless(table) && !o.opts.NoExec {
		for _, e := range o.unfinished() {
			if paths[e.Batch] == nil || e.Data != nil {
				more := o.pathsOf(ctx, e.User, o.view().Spec(e))
				paths[e.Batch] = append(paths[e.Batch], more...)
				mounts[e.Batch] = append(mounts[e.Batch], serversOf(table, append(more, suspected[e.Batch]))...)
			}
		}
	}
	took := time.Since(began)
	silent := o.silentOf(ctx, slices.Concat(slices.Collect(maps.Values(mounts))...))
	blocked := map[uint64]string{}
	for batch := range paths {
		if blocker := o.blockerOf(paths[batch], mounts[batch], silent); blocker != "" {
			blocked[batch] = blocker
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.suspected, func(batch uint64, _ string) bool { return suspected[batch] != "" && blocked[batch] == "" })
	maps.Copy(blocked, o.suspected)
	if !maps.Equal(blocked, o.blocked) {
		o.opts.Logger.InfoContext(ctx, "the runs that wait for file servers have changed", "silent", silent, "submissions", len(blocked))
		o.blocked = blocked
		o.news.announce()
	}
	return took
}

// unfinished returns the experiments that are pending, or that run on this machine.
func (o *Outages) unfinished() []*fsm.Experiment {
	v := o.view()
	list := slices.Collect(v.ByStatus(fsm.Pending))
	for a := range v.Open(o.self) {
		list = append(list, v.Experiment(a.Experiment))
	}
	return list
}

// results returns the value of sched.InputStatus.Outages.
func (o *Outages) results() map[uint64]string {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.blocked) == 0 {
		return nil
	}
	return maps.Clone(o.blocked)
}

// silentOp asks whether a machine's original of a tree is on a file server that does not respond.
func (o *Outages) silentOp() operation[string, bool] {
	return operation[string, bool]{"/trees/silent", func(ctx context.Context, tree string) (bool, error) {
		id, err := trees.ParseID(tree)
		info, _ := o.cache.Info(id)
		return len(o.Silent(ctx, []string{directoryOf(info)})) > 0, err
	}}
}
