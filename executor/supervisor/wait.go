package supervisor

import (
	"os"
	"time"
)

// WaitTime is how long OpWait suspends a job. The node repeats the request for a longer wait, so
// that the job continues if the node dies.
const WaitTime = time.Second

// wait is a short suspension. Unlike a freeze, it need not be complete, and nobody is told of it.
type wait struct {
	freezer *freezer
	over    <-chan time.Time
}

// opWait spares a job that is ending, and an interactive one, whose shell would notice.
func (j *job) opWait() {
	if j.ice != nil || j.phase > draining || j.term != nil {
		return
	}
	if j.wait.freezer == nil {
		j.wait.freezer = newFreezer(j.group, os.Getpid(), Boottime())
	}
	j.wait.freezer.round(Boottime())
	j.wait.over = time.After(WaitTime)
}

func (j *job) endWait() {
	if j.wait.freezer == nil {
		return
	}
	if err := j.wait.freezer.thaw(); err != nil {
		j.log.Error("continue after a wait", "error", err)
	}
	j.wait = wait{}
}
