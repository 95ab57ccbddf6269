package runaccess

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm/credential"
)

func TestIsCleanFindsASecretAcrossReads(t *testing.T) {
	const secret = "made-up-value-0123456789"
	mask := credential.NewMask([]string{secret})
	for _, before := range []int{0, readAhead - 5, readAhead + mask.Reach() - 5, 2 * readAhead} {
		for end, want := range map[string]bool{secret: false, "ordinary": true} {
			text := strings.Repeat("x", before) + end
			if got := isClean(strings.NewReader(text), int64(len(text)), mask); got != want {
				t.Errorf("with %q after %d bytes, IsClean = %v", end, before, got)
			}
		}
	}
	if isClean(strings.NewReader("cut off"), 100, mask) {
		t.Error("a file that cannot be read to its end is clean")
	}
}
