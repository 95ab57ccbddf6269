package worker

import (
	"os"
	"path/filepath"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
)

// Interrupted returns the attempts that an earlier boot left behind, and whose end a worker reports
// after it has published their last checkpoint.
func Interrupted(found []executor.Found, boot string) []fsm.Token {
	var tokens []fsm.Token
	for _, f := range found {
		token, err := fsm.ParseToken(f.Token)
		if err == nil && f.BootID != boot && (f.State == executor.Ended || f.State == executor.Lost) {
			tokens = append(tokens, token)
		}
	}
	return tokens
}

// rebooted reports whether an attempt was started before this machine's current boot.
func (w *Worker) rebooted(t *task) bool { return t.about.bootID != "" && t.about.bootID != w.o.BootID }

// orReboot classes an attempt that ended with its machine, without an exit record, as the cluster
// does when it hears of the reboot first.
func (w *Worker) orReboot(token fsm.Token, t *task, exit executor.Exit, o outcome.Outcome) outcome.Outcome {
	v := w.replica.View()
	if n := v.Node(w.replica.ID()); n != nil && o.Class == fsm.ClassSupervisorLost && w.rebooted(t) {
		o.Class = fsm.ClassNodeLost
		o.Message = message.New("state.node_restarted", "node", n.Name)
		if last := w.lastSignOfLife(token, t); last.After(exit.StartedAt) {
			o.Ran = last.Sub(exit.StartedAt)
		}
	}
	return o
}

// lastSignOfLife returns when an attempt last printed or the node last recorded its system metrics,
// which it does at least once a minute. It returns zero if there are no such files.
func (w *Worker) lastSignOfLife(token fsm.Token, t *task) (last time.Time) {
	system := filepath.Join(w.preparer.Dirs.RunDir(t.about.experiment, t.about.number), metrics.SystemFile)
	for _, name := range []string{w.o.Records.LogPath(token.String()), system} {
		if info, err := os.Lstat(name); err == nil && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last
}
