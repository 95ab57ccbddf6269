package gpu

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync"
)

var capabilityForm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[1-9]\d?\.\d$`) })

// learnCapabilities asks for the compute capabilities, once a minute while any is unknown. They
// need a query of their own, because an older nvidia-smi rejects a whole query with this field.
func (s *smi) learnCapabilities(ctx context.Context, gpus []GPU) {
	if s.runs%smiLookEvery != 1 || !slices.ContainsFunc(gpus, func(g GPU) bool { return s.capabilities[g.UUID] == "" }) {
		return
	}
	out, _ := s.run(ctx, "--query-gpu=uuid,compute_cap", smiFormat) // one lost GPU fails it, but the others are listed
	for line := range strings.Lines(string(out)) {
		if f := smiSplit(line); len(f) == 2 && capabilityForm().MatchString(f[1]) {
			s.capabilities[f[0]] = f[1]
		}
	}
}
