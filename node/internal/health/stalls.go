package health

import (
	"bytes"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/node/internal/stall"
)

// HeardStalls returns the statuses of attempts in the machines' health reports.
func HeardStalls(reports []membership.Health) (all []stall.Status) {
	for _, h := range reports {
		if !bytes.Contains(h.Payload, []byte(`"stalls":`)) { // called for every list of experiments
			continue
		}
		if b, err := Decode(h.Payload); err == nil {
			all = append(all, b.Stalls...)
		}
	}
	return all
}
