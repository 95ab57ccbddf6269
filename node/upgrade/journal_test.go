//go:build full

package upgrade

import (
	"fmt"
	"strings"
	"testing"
)

func TestReasonIn(t *testing.T) {
	const around = "Starting cvlab.service - cvlab, the lab's experiment queue...\ntime=2026-12-20T14:36:12Z level=INFO msg=x\n%scvlab.service: Main process exited, code=exited, status=1/FAILURE\ncvlab.service: Failed with result 'exit-code'.\n"
	for said, want := range map[string]string{
		"cvlab: the join token was used already\n":            "the join token was used already",
		"cvlab: listen: in use\nchoose another with --http\n": "listen: in use\nchoose another with --http",
		"cvlab: first\ntime=x\nnot this\ncvlab: last\n":       "last",
	} {
		if got := reasonIn(fmt.Sprintf(around, said)); got != want {
			t.Errorf("%q: %q, want %q", said, got, want)
		}
	}
	const noUser = "cvlab.service: Failed to determine user credentials: No such process"
	if got := reasonIn(noUser + "\ncvlab.service: Failed at step USER spawning /usr/local/bin/cvlab: No such process\n"); !strings.Contains(got, "step USER") {
		t.Errorf("the program was not started: %q", got)
	}
}
