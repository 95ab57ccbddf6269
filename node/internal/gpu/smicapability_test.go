//go:build full

package gpu

import "testing"

func TestCapabilityFromNvidiaSMI(t *testing.T) {
	for answer, want := range map[string]string{
		`echo "GPU-1, 12.0"`:  "12.0",
		`echo "GPU-1, [N/A]"`: "",
		`echo 'Field "compute_cap" is not a valid field to query.'; exit 2`: "",
	} {
		fakeSMI(t, `case "$1" in
		--query-gpu=uuid,compute_cap) `+answer+` ;;
		--query-gpu=*) echo "GPU-1, 0, Card, 0, 1024, 5, 30, 9.5" ;;
		esac`)
		s := openSMI(t)
		for range 2 { // the second probe does not ask again
			if gpus, err := s.Probe(t.Context()); err != nil || len(gpus) != 1 || gpus[0].Capability != want {
				t.Errorf("after %s: got %+v, %v; want capability %q", answer, gpus, err, want)
			}
		}
	}
}
