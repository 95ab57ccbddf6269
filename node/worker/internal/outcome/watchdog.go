package outcome

import (
	"slices"
	"strings"
	"time"
)

var (
	// collectiveTimeout matches what PyTorch prints when ranks have waited too long for each other.
	collectiveTimeout = pattern(strings.Join([]string{
		// NCCL's watchdog, or a blocking wait.
		`[Cc]aught collective operation timeout(?:.* ran for (?P<ms>\d+) milliseconds)?`,
		// Since 2.2, the watchdog has a monitor, which later also learns of other ranks' timeouts.
		`ProcessGroupNCCL's watchdog got stuck for (?P<s>\d+) ?seconds`,
		`Received a dump signal due to a collective timeout`,
		// Gloo.
		`Timed out waiting (?P<ms>\d+)ms for (?:send|recv) operation`,
	}, "|"))
	// afterTimeout matches exceptions that are no cause of a timeout, besides those of consequence.
	afterTimeout = pattern(`NCCL communicator was aborted|^[\w.]*Warning\b`)
	// crash matches failures of a rank that leave no Python traceback.
	crash = pattern(`CUDA error: |Segmentation fault|Signal (?:7|11) \(SIG`)
)

// CollectiveTimeout reports whether the output shows that a distributed training was aborted
// because it hung, and for how long it had waited, or 0 if that is unknown. A timeout that follows
// the failure of a rank does not count: that failure is the reason.
func CollectiveTimeout(tail []byte) (waited time.Duration, found bool) {
	matches := collectiveTimeout().FindAllSubmatch(tail, -1)
	own := func(r raised) bool {
		return !consequence().MatchString(r.text) && !collectiveTimeout().MatchString(r.text) && !afterTimeout().MatchString(r.text)
	}
	if matches == nil || crash().Match(tail) || slices.ContainsFunc(exceptions(shownLines(tail)), own) {
		return 0, false
	}
	for _, match := range matches {
		for i, unit := range collectiveTimeout().SubexpNames() {
			if d, err := time.ParseDuration(string(match[i]) + unit); err == nil {
				waited = max(waited, d.Round(time.Second))
			}
		}
	}
	return waited, true
}
