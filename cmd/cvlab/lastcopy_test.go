//go:build full

package main

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// A cache holds one dataset. No run uses them, so nothing else makes m1 look at the originals.
func TestLastCopyOutlivesItsOriginal(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newPrivateDisks(t, false, nil, "--cache-size", "3MiB", "--cpu-slots", "1")
	source := l.machines[0]
	refused := func(script, want string) {
		t.Helper()
		if out, err := l.shellOn(source, script); err == nil || !strings.Contains(out, want) {
			t.Errorf("%s: %v, want a refusal with %q:\n%s", script, err, want, out)
		}
	}
	l.mustOn(source, `for name in intact deleted edited; do
	mkdir $name; head -c 2M /dev/urandom >$name/large; echo "label of $name" >$name/label; cvlab dataset add $name $name
done
cvlab dataset sync intact m2; cvlab dataset sync deleted m2; cvlab dataset sync edited m3`)
	refused("rm -r deleted; cvlab dataset sync intact m2", "the cache of m2 is full")
	refused("echo other >edited/label; cvlab dataset rm edited --machine m3 --yes", "last copy")
	for name, node := range map[string]string{"deleted": "m2", "edited": "m3"} {
		out := l.mustOn(source, "timeout 90 cvlab run -f --no-code --gpus 0 --device "+node+" --dataset "+name+"@1=in -- cat in/label")
		if !strings.Contains(out, "label of "+name) {
			t.Errorf("a run with dataset %s printed:\n%s", name, out)
		}
	}
}
