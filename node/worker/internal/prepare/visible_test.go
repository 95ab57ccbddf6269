//go:build full

package prepare

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
)

func TestVariablesThatShowAProgramItsGPUs(t *testing.T) {
	rtx := []fsm.GPU{{UUID: "GPU-a", Index: 0}, {UUID: "GPU-b", Index: 1}, {UUID: "GPU-c", Index: 3}}
	mig := []fsm.GPU{{UUID: "MIG-a", Index: 100}, {UUID: "MIG-b", Index: 101}, {UUID: "GPU-b", Index: 1}}
	jetson := []fsm.GPU{{UUID: "54da7f16-1111-5382-b784-68b8f3b8e7c4", Index: 0}}
	amd := []fsm.GPU{{UUID: "AMD-a", Index: 1}, {UUID: "AMD-b", Index: 2}}
	for _, c := range []struct {
		name  string
		known []fsm.GPU
		given []string
		asked string
		want  map[string]string
	}{
		{"numbers", rtx, []string{"GPU-b", "GPU-c"}, "", map[string]string{"CUDA_VISIBLE_DEVICES": "1,3"}},
		{"UUIDs on request", rtx, []string{"GPU-b"}, "uuid", map[string]string{"CUDA_VISIBLE_DEVICES": "GPU-b"}},
		{"none", rtx, nil, "", map[string]string{"CUDA_VISIBLE_DEVICES": ""}},
		{"an instance", mig, []string{"MIG-b"}, "", map[string]string{"CUDA_VISIBLE_DEVICES": "MIG-b"}},
		{"a card beside instances", mig, []string{"GPU-b"}, "", map[string]string{"CUDA_VISIBLE_DEVICES": "GPU-b"}},
		{"a Jetson's UUID is none for CUDA", jetson, []string{jetson[0].UUID}, "uuid", map[string]string{"CUDA_VISIBLE_DEVICES": "0"}},
		{"AMD", amd, []string{"AMD-b"}, "uuid", map[string]string{"CUDA_VISIBLE_DEVICES": "2", "HIP_VISIBLE_DEVICES": "2"}},
		{"none of AMD's", amd, nil, "", map[string]string{"CUDA_VISIBLE_DEVICES": "", "HIP_VISIBLE_DEVICES": "-1"}},
	} {
		env := map[string]string{}
		if c.known[0].UUID == "AMD-a" {
			// From the account's login.
			env["ROCR_VISIBLE_DEVICES"] = "1"
			env["HIP_VISIBLE_DEVICES"] = "0"
		}
		show(env, c.known, c.given, c.asked)
		if diff := cmp.Diff(c.want, env); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
	}
}
