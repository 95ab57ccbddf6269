package doctor

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/cgroup"
)

func TestJudgeResources(t *testing.T) {
	for want, s := range map[string]cgroup.Support{
		"cgroup v1: CPU is divided by weight; the kernel enforces": {Mode: cgroup.V1, CPU: true, Memory: true},
		"cgroup v2: CPU is not divided":                            {Mode: cgroup.V2, Memory: true, Advice: "delegate"},
		"cvlab enforces memory limits by polling":                  {Mode: cgroup.Polling, Advice: "linger"},
	} {
		if f := judgeResources(s); !f.OK || !strings.Contains(f.Detail, want) || f.Fix != s.Advice {
			t.Errorf("got %+v, want %q and the advice", f, want)
		}
	}
}
