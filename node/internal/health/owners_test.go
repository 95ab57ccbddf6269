package health

import "testing"

func TestOtherContainer(t *testing.T) {
	const (
		service = "0::/system.slice/cvlab.service/node\n"
		docker  = "0::/system.slice/docker-4f1c.scope\n"
	)
	for _, c := range []struct {
		name, groups, own string
		want              bool
	}{
		{"Docker with systemd", docker, service, true},
		{"Docker with cgroup v1", "4:memory:/docker/4f1c\n1:cpu:/docker/4f1c\n", service, true},
		{"Kubernetes", "0::/kubepods.slice/cri-containerd-9a2e.scope\n", service, true},
		{"a container beside the node's", "0::/system.slice/docker-9a2e.scope\n", docker, true},
		{"the node's own container", docker, docker, false},
		{"an ssh session", "0::/user.slice/user-1000.slice/session-3.scope\n", service, false},
		{"a process that has exited", "", service, false},
	} {
		if got := otherContainer(c.groups, c.own); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}
