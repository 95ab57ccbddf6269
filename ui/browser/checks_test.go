//go:build full

package browser

import (
	"context"
	"testing"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// simulatedCheck is the result of checking a lab in which one machine cannot run jobs.
func simulatedCheck(context.Context) (c api.Check) {
	add := func(f api.Finding, detail, fix message.Message) {
		f.Detail, f.Fix = f.Codes.Say("detail", detail), f.Codes.Say("fix", fix)
		c.Findings = append(c.Findings, f)
	}
	add(api.Finding{Check: "test job", Machine: "gpu-1", OK: true}, message.New("doctor.job_ran", "account", "nobody"), message.Message{})
	add(api.Finding{Check: "test job", Machine: "gpu-2"}, message.New("doctor.directory_closed", "dir", "/root", "error", "operation not permitted"), message.Message{})
	add(api.Finding{Check: "test job", Machine: "gpu-3", OK: true, Skipped: true}, message.New("doctor.too_old", "version", "0.9.0"), message.New("doctor.upgrade"))
	return c
}

func TestRunChecks(t *testing.T) {
	x := newLab(t).open("/?details=1")
	x.click(".checks button", "Run checks")
	x.read("gpu-1: ran as nobody", ".checks td")
	x.read("Failed", ".checks .bad")
	x.read("--move-to /var/lib/cvlab", ".checks td")
	x.read("Skipped", ".checks td")
	x.pictures("settings-checks")
}
