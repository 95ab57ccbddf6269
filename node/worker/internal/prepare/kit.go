package prepare

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/environment"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// Kit says how this machine runs cvlab-kit configs.
type Kit struct {
	// Dir is a checkout of cvlab-kit; empty when there is none.
	Dir string
	// Command replaces the program: words with {kit} and {config} filled in; without {config},
	// "--config CONFIG --fast" is added. Empty means main.py of Dir, by uv where it is there, else by the checkout's .venv, else by python3.
	Command []string
	// UV says that uv is installed.
	UV bool
}

// Ready says whether cvlab-kit configs can run here.
func (k Kit) Ready() bool { return k.Dir != "" || len(k.Command) > 0 }

// python is how Python starts with what the kit needs: by uv, else from the environment in the checkout, else the machine's.
func (k Kit) python() []string {
	own := filepath.Join(k.Dir, ".venv", "bin", "python")
	_, err := os.Stat(own)
	switch {
	case k.UV:
		return []string{"uv", "run", "--project", "{kit}"}
	case err == nil:
		return []string{own}
	}
	return []string{"python3"}
}

// shipped is the kit for an experiment that brings its own code. The machine's command counts only if it can run that, and what is installed for
// the machine's kit serves this one too.
func (k Kit) shipped(dir string) Kit {
	own := Kit{Dir: dir, UV: k.UV}
	if !k.UV && k.Dir != "" {
		own.Command = append(k.python(), "{kit}/main.py", "--config", "{config}", "--fast")
	}
	for _, word := range k.Command {
		if strings.Contains(word, "{kit}") {
			own.Command = k.Command
		}
	}
	return own
}

// forSpec returns the kit that runs a spec, whose shipped code is in dir.
func (k Kit) forSpec(s *fsm.Spec, dir string) Kit {
	if s.Code != "" {
		k = k.shipped(dir)
	}
	if environment.Selected(s) || s.KitCopy {
		k.Command = []string{"python3", "{kit}/main.py"} // the environment comes first in PATH
	}
	return k
}

// argv is the command that trains by a config. Without --fast, cvlab-kit only makes a dry run and exits 0.
func (k Kit) argv(config string) ([]string, error) {
	if !k.Ready() {
		return nil, fmt.Errorf("cvlab-kit is not set up on this node; start the node with --kit-dir DIR (a checkout) or --kit-command CMD, or set cvlab.command in the experiment")
	}
	words := k.Command
	if len(words) == 0 {
		words = append(k.python(), "{kit}/main.py", "--config", "{config}", "--fast")
	}
	fill := strings.NewReplacer("{kit}", k.Dir, "{config}", config)
	argv := make([]string, 0, len(words)+3)
	named := false
	for _, word := range words {
		named = named || strings.Contains(word, "{config}")
		argv = append(argv, fill.Replace(word))
	}
	if !named {
		argv = append(argv, "--config", config, "--fast")
	}
	return argv, nil
}

// mayRunKit says why a person's experiments cannot run the machine's kit.
func (p *Preparer) mayRunKit(person *account.Person, s *fsm.Spec) error {
	if person == nil || !s.UsesMachineKit() || p.cfg.Kit.Dir == "" {
		return nil
	}
	err := person.Try(func() error { _, err := os.ReadDir(p.cfg.Kit.Dir); return err })
	if errors.Is(err, os.ErrPermission) || err != nil && person.Passage.Hides(p.cfg.Kit.Dir) {
		return hook.NotHere(message.Err("job.kit_closed", "dir", p.cfg.Kit.Dir, "account", person.Name))
	}
	return nil
}
