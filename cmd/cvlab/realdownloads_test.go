//go:build integration

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// The nodes are not root's, so that only the hooks see what the libraries read.
func TestLibrariesReadWhatTheTerminalWould(t *testing.T) {
	python := filepath.Join(needs.Frameworks(t), "bin", "python")
	t.Parallel()
	l := computedLab{viewLab: newViewLab(t, diskOptions{ordinary: true})}
	source, err := os.ReadFile("testdata/downloads.py")
	l.must(err)
	// Outside the project, so that no search of the sources finds its paths.
	library := filepath.Join(l.dir, "downloads.py")
	l.must(os.WriteFile(library, source, 0o644))
	l.sh(fmt.Sprintf("echo 'import runpy; runpy.run_path(bytes.fromhex(\"%x\").decode())' >job.py", library))
	expect := func(env, machine, arguments, want string, attempts int) {
		t.Helper()
		out := l.sh(fmt.Sprintf("%s run --no-snapshot -f --device %s -- %s %s", env, machine, python, arguments))
		if got := l.lastRead(out); got != "read "+want {
			t.Errorf("%s on %s: got %s, want %s", arguments, machine, got, want)
		}
		if attempts > 0 {
			l.sh("cvlab show --json "+word(l.first(out)), fmt.Sprintf(`"attempt": %d,`, attempts))
		}
	}

	l.mustOn(l.machines[0], python+" "+library+" fill 2")
	l.mustOn(l.machines[1], python+" "+library+" fill 1")
	expect("", "m2", "job.py repository model dataset hdf5 database image tensors epsilon", "2 2 2 2 2 2 2 2", 0) // the number of attempts depends on timing
	const launch = "-m accelerate.commands.launch job.py precision"
	expect("", "m3", launch, "bf16", 2)
	l.sh("rm -r ~/.cache/huggingface/accelerate")
	expect("", "m2", launch, "no", 2)
	expect("", "m2", "job.py online", "1", 1) // the terminal would get that version too
	expect("", "m3", "job.py optional", "2", 2)

	// With a registered model, the libraries reach the others through a view.
	l.sh("cd ~/.cache/huggingface/hub; cp -r models--lab--net models--lab--other; cvlab dataset add other models--lab--other")
	expect("", "m2 --dataset other", "job.py model", "2", 2)

	// Her cache is at a path that m2 lacks.
	l.sh("mv ~/.cache/torch ~/disk")
	expect("TORCH_HOME=$HOME/disk", "m2", "job.py weights", "2", 2)

	// A run fetches the repository, which she lacks, and then its authors change it.
	expect("", "m3", "job.py fetch=3 repository", "3", 1)
	expect("", "m3", "job.py fetch=4 repository", "4", 2)
	l.sh("cat ~/.cache/torch/hub/lab_net_main/hubconf.py", "return 4")
	expect("", "m3", "job.py fetch=5 reloaded", "5", 1)
}
