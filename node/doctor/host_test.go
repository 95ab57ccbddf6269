package doctor

import (
	"context"
	"errors"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/node/internal/gpu"
)

func TestJudgeHostSettings(t *testing.T) {
	expectFindings(t, hostSettings{memlock: 8 << 20}.judge())
	expectFindings(t, hostSettings{rdma: true, memlock: unix.RLIM_INFINITY}.judge())
	expectFindings(t, hostSettings{removesIPC: true, shared: "lab", exempt: true}.judge())
	expectFindings(t, hostSettings{removesIPC: true, root: true, rdma: true, memlock: 8 << 20}.judge(),
		"warning: cvlab) install. Or set RemoveIPC=no", "warning: only 8 MiB of memory")
	expectFindings(t, hostSettings{removesIPC: true, shared: "adm", rdma: true}.judge(), "warning: enable-linger adm", "warning: limits.conf")
	expectFindings(t, hostSettings{noNamespaces: true}.judge(), "warning: AppArmor")
	expectFindings(t, hostSettings{noNamespaces: true, root: true}.judge())
}

func TestCUDAIsSkipped(t *testing.T) {
	for source, want := range map[string]string{"simulated": "skipped: are simulated", "amdgpu": "skipped: AMD"} {
		h := Host{GPUs: func() gpu.Reading { return gpu.Reading{Source: source, GPUs: []gpu.GPU{{State: gpu.OK}}} }}
		expectFindings(t, h.checkCUDA(t.Context()), want)
	}
	h := Host{GPUs: func() gpu.Reading { return gpu.Reading{Source: "none"} }}
	expectFindings(t, h.checkCUDA(t.Context()))
}

func TestWhichGPUsAreTested(t *testing.T) {
	ctx, timeOut := context.WithCancel(t.Context())
	defer timeOut()
	h := Host{Held: func(uuid string) bool { return uuid == "GPU-held" }}
	h.TestGPU = func(_ context.Context, uuid string, _ []string) (string, []byte, error) {
		switch uuid {
		case "GPU-held", "GPU-busy", "GPU-bad", "GPU-late":
			t.Errorf("a job was started on %s", uuid)
		case "GPU-slow":
			timeOut()
			return "nobody", nil, errors.New("cancelled")
		}
		return "nobody", []byte("a notice of the driver\n" + devicePrefix + "1234\n"), nil
	}
	other := []gpu.Process{{PID: 7}}
	gpus := []gpu.GPU{
		{UUID: "GPU-1234", Processes: other}, {UUID: "MIG-1234"}, {UUID: "MIG-GPU-1234/1/0"}, {UUID: "tegra"},
		{UUID: "GPU-held"}, {UUID: "GPU-busy", Processes: other, Utilization: 90}, {UUID: "GPU-bad"},
		{UUID: "GPU-5678"}, {UUID: "GPU-slow"}, {UUID: "GPU-late"},
	}
	for i := range gpus {
		gpus[i].Index = i
		gpus[i].State = gpu.OK
	}
	gpus[6].State = gpu.Bad
	expectFindings(t, h.testGPUs(ctx, gpus),
		"failed: GPU 7 (GPU-5678) sees the GPUs [1234]", "ok: GPU 0, 1, 2, 3 as nobody", "skipped: GPU 4, 5, because", "warning: GPU 8, 9, because")
}
