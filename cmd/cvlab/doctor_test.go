//go:build full

package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/node/doctor"
)

// Machines that reach each other get ticks; one that is gone is found by the others.
func TestDoctor(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 2)
	asked, other := l.machines[0], l.machines[1]
	findings := func() map[string]doctor.Finding {
		out, errs, _ := asked.cvlab("doctor", "--json")
		var a struct{ Findings []doctor.Finding }
		if err := json.Unmarshal([]byte(out), &a); err != nil {
			t.Fatalf("%v in %s%s", err, out, errs)
		}
		byName := map[string]doctor.Finding{}
		for _, f := range a.Findings {
			byName[f.Check] = f
		}
		return byName
	}
	for _, check := range []string{"disk", "GPUs", "cluster", "m1", "m2"} {
		l.eventually(20*time.Second, "a tick for "+check, func() bool { return findings()[check].OK }) // m2 may not have heard of the token yet
	}
	other.kill()
	if f := findings()["m1"]; f.OK || !strings.Contains(f.Detail, "m2") || f.Fix == "" {
		t.Errorf("with m2 dead, m1 says %+v", f)
	}
	out, _, code := other.cvlab("doctor", asked.Mesh)
	if !strings.Contains(out, "✓ to 127.0.0.1") {
		t.Errorf("before joining: exit code %d\n%s", code, out)
	}
}
