//go:build full

package executor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/programs"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func TestHiddenExitIsRecorded(t *testing.T) {
	t.Parallel()
	needs.Root(t) // on older kernels
	const file = ".cvlab-inputs-processes"
	b := newBench(t)
	// The loop repeats until a scan has met the program and its tee.
	j := b.job("1-1", "sh", "-c", `until grep -qs '"t.log"' `+file+`; do
		awk 'BEGIN { while (i++ < 1e6); print "epoch"; exit 3 }' password=hunter2 | tee t.log; done`)
	j.Env = append(j.Env, "CVLAB_FACTS="+filepath.Join(j.Dir, "facts"))
	b.start(j)
	if e := b.wait(j.Token); e.Code != 0 {
		t.Fatalf("ended with %d: %s", e.Code, b.log(j.Token))
	}
	records, _ := os.ReadFile(filepath.Join(j.Dir, file))
	for text, want := range map[string]bool{`"Code":3`: true, programs.OutputName: true, `"tee"`: false, "hunter2": false} {
		if strings.Contains(string(records), text) != want {
			t.Errorf("contains %s: got %t in\n%s", text, !want, records)
		}
	}
}
