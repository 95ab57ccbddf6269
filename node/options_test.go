//go:build full

package node

import (
	"fmt"
	"strings"
	"testing"
)

func TestOptions(t *testing.T) {
	for _, c := range []struct {
		name string
		give Options
		want string // part of the error; empty: none
		ok   func(o Options) bool
	}{
		{"no data directory", Options{}, "--data", nil},
		{"defaults", Options{DataDir: "d"}, "", func(o Options) bool {
			return o.Name == "host" && o.ClusterName == "host" && o.HTTP == ":8000" && o.Mesh == ":8001" && o.Gossip == ":8002" && o.CPUSlots == 4 && o.Logger != nil
		}},
		{"own name", Options{DataDir: "d", Name: "gpu1"}, "", func(o Options) bool { return o.Name == "gpu1" && o.ClusterName == "gpu1" }},
		{"own cluster", Options{DataDir: "d", ClusterName: "lab"}, "", func(o Options) bool { return o.ClusterName == "lab" }},
		{"HTTP without a port", Options{DataDir: "d", HTTP: "localhost"}, "--http", nil},
		{"mesh without a port", Options{DataDir: "d", Mesh: "8001"}, "--mesh", nil},
		{"gossip without a port", Options{DataDir: "d", Gossip: "::1"}, "--gossip", nil},
		{"any port", Options{DataDir: "d", HTTP: "127.0.0.1:0"}, "", func(o Options) bool { return o.HTTP == "127.0.0.1:0" }},
		{"a peer's name", Options{DataDir: "d", Join: "gpu2"}, "", func(o Options) bool { return o.Join == "gpu2:8001" }},
		{"a peer's port", Options{DataDir: "d", Join: "gpu2:99"}, "", func(o Options) bool { return o.Join == "gpu2:99" }},
		{"a peer's IPv6", Options{DataDir: "d", Join: "fd00::1"}, "", func(o Options) bool { return o.Join == "[fd00::1]:8001" }},
		{"a peer's IPv6 in brackets", Options{DataDir: "d", Join: "[fd00::1]"}, "", func(o Options) bool { return o.Join == "[fd00::1]:8001" }},
		{"neither runs nor serves", Options{DataDir: "d", NoExec: true, NoUI: true}, "mutually exclusive", nil},
		{"negative slots", Options{DataDir: "d", CPUSlots: -1}, "--cpu-slots", nil},
		{"too many pretended GPUs", Options{DataDir: "d", SimulatedGPUs: 65}, "--sim-gpus", nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := c.give.withDefaults("host", 16)
			switch {
			case c.want == "" && err != nil, c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
				t.Errorf("got %v, want %q", err, c.want)
			case c.ok != nil && !c.ok(got):
				t.Errorf("got %+v", got)
			}
		})
	}
	for cores, want := range map[int]int{1: 1, 3: 1, 4: 1, 8: 2, 128: 32} {
		if o, err := (Options{DataDir: "d"}).withDefaults("host", cores); err != nil || o.CPUSlots != want {
			t.Error(fmt.Sprint(cores, " cores: ", o.CPUSlots, " slots, want ", want, err))
		}
	}
}
