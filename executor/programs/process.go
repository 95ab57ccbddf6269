package programs

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/lib/shells"
)

// process is a process of the job, as it was after its latest exec.
type process struct {
	proc.Stat
	isIgnored bool
	input     string  // the target of its standard input
	record    *Record // nil unless it may be a training
	exit      *exit   // nil for forks, and for the main process
	filters   []proc.ID
}

var (
	// utilities never train, and scripts often kill them or ignore their failure.
	utilities = strings.Fields(`basename cat column cp cut date dirname find grep head ln ls mkdir mv nvidia-smi
		paste rm sed seq sleep sort tail tee touch tr ts uniq watch wc xargs`)
	scripts = []string{".py", ".r", ".jl", ".lua", ".js", ".pl", ".rb", ".m", ".jar"}
)

// exists reports whether the process still runs, or its exit status has yet to be collected.
func (p *process) exists() bool {
	if p.exit != nil && len(p.exit.status) > 0 {
		return false
	}
	stat, err := p.Dir().Stat()
	return err == nil && stat.ID == p.ID
}

// identify finds out what a process runs.
func (o *Observer) identify(p *process, stat proc.Stat) {
	args := p.Dir().Args()
	isIgnored := o.job.Ignores(stat)
	parent, _ := proc.Of(stat.Parent).Stat()
	if now, _ := p.Dir().Stat(); len(args) == 0 || !now.SameImage(stat) {
		return // it is in the middle of an exec or an exit
	}
	if r := p.record; r != nil && r.Running { // it was a wrapper, such as nohup
		o.write(&Record{ID: r.ID})
	}
	p.Stat = stat
	p.isIgnored = isIgnored
	p.input = p.Dir().Link("fd/0")
	p.record = nil
	if isFork := p.SameImage(parent); isFork || isIgnored || slices.ContainsFunc(args, startsWorker) {
		return
	}
	isMain := p.PID == o.job.Main
	if p.exit == nil && !isMain {
		p.exit = o.exits.watch(p.PID)
	}
	o.schedule.changed = time.Now()
	isPiped := strings.HasPrefix(p.input, "pipe:")
	isUtility := slices.Contains(utilities, p.Name) || (isPiped && strings.HasSuffix(p.Name, "awk"))
	if isUtility || shells.Is(args[0]) {
		return
	}
	o.job.RecordsMain = o.job.RecordsMain || !isMain
	if o.job.Typed != nil {
		if typed := o.job.Typed(stat); typed != nil { // what a wrapper adds may differ between attempts
			args = typed
		}
	}
	pids := strings.Fields(strconv.Itoa(p.PID) + " " + p.Dir().Status().Field("NSpid"))
	p.record = &Record{
		ID:     fmt.Sprintf("%s-%d", pids[len(pids)-1], p.Start), // as seen in its container
		Name:   p.Name,
		Digest: o.digest(p.Dir(), parent.Dir(), args),
		Main:   isMain,
		Piped:  isPiped,
		Output: map[string]Span{},
	}
	if i := slices.IndexFunc(args, isScript); i >= 0 {
		p.record.Name = args[i][strings.LastIndexAny(args[i], "/=")+1:]
	}
}

// startsWorker reports whether an argument makes Python a worker of its parent.
func startsWorker(word string) bool {
	return strings.HasPrefix(word, "from multiprocessing.") || strings.Contains(word, "loky.backend.")
}

func isScript(word string) bool {
	return !strings.ContainsAny(word, " \n") && slices.Contains(scripts, strings.ToLower(path.Ext(word)))
}
