//go:build full

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// brokenPodman has only the image "box", and cannot start containers on the first machine that
// tries. Elsewhere it runs the last two arguments with the PATH that it was given.
const brokenPodman = `#!/bin/bash
case "$*" in
ps* | rm*) exit ;;
image*box) echo null; exit ;;
image* | pull*) echo 'Error: reading manifest latest: manifest unknown' >&2; exit 125 ;;
esac
[ -e "$0.broken" ] || echo "$CVLAB_NODE" >"$0.broken"
if [ "$(<"$0.broken")" = "$CVLAB_NODE" ]; then echo 'Error: unresolvable CDI devices' >&2; exit 126; fi
case "$*" in *cvlab-probe*) printf '%s\0' cvlab-probe /usr/bin:/bin '' ''; exit ;; esac
for word; do case $word in PATH=*) export "$word" ;; esac; done
exec "${@: -2}"
`

func TestContainerFaultMovesTheExperiment(t *testing.T) {
	t.Parallel()
	bin := t.TempDir()
	for name, script := range map[string]string{"podman": brokenPodman, "apptainer": "#!/bin/sh\nexit 1\n", "singularity": "#!/bin/sh\nexit 1\n"} {
		if err := os.WriteFile(filepath.Join(bin, name), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	l := newLabWith(t, []string{"PATH=" + bin + ":/usr/bin:/bin"}, 2, "--cpu-slots", "1")
	m := l.machines[0]
	none := 0
	run := func(image string) uint64 {
		return l.submit(m, api.AddRequest(spec.Request{Command: []string{"cvlab", "--help"}, Image: image, GPUs: &none, Retries: &none}))
	}
	d := l.waitStatus(m, run("box"), fsm.Completed)
	if show := m.must("show", word(d.ID)); len(d.Attempts) != 2 || !strings.Contains(show, "nvidia-ctk cdi generate") {
		t.Errorf("want a second attempt and the remedy:\n%s", show)
	}
	if d = l.waitStatus(m, run("bxo"), fsm.Failed); len(d.Attempts) != 1 || d.Class != fsm.ClassUserError {
		t.Errorf("a misspelled image:\n%s", m.must("show", word(d.ID)))
	}
}
