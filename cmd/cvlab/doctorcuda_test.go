//go:build cgo && linux && !nonvml && full

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// A member's doctor tests CUDA on each idle GPU of a root node, against stubs of NVIDIA's
// libraries.
func TestDoctorTestsCUDA(t *testing.T) {
	needs.Slow(t)
	gcc := needs.Program(t, "gcc", "gcc")
	if !isolated(t) {
		return
	}
	s := newSharedMachine(t, "ana")
	l := s.lab
	ana := s.people["ana"]
	driver := filepath.Join(l.dir, "driver")
	l.must(os.Mkdir(driver, 0o755))
	for source, library := range map[string]string{"nvml.c": "libnvidia-ml.so.1", "cuda.c": "libcuda.so.1"} {
		build := exec.Command(gcc, "-shared", "-fPIC", "-o", filepath.Join(driver, library), "../../node/internal/gpu/testdata/stub/"+source)
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("build %s: %v\n%s", source, err, out)
		}
	}
	l.must(os.WriteFile(driver+"/nvidia-modprobe", []byte("#!/bin/sh\necho \"$*\" >\"$0.called\"\n"), 0o755))
	// Jobs do not inherit the node's variables, but get those of the machine.
	variables := filepath.Join(l.dir, "environment")
	l.must(os.WriteFile(variables, nil, 0o644))
	l.must(unix.Mount(variables, "/etc/environment", "", unix.MS_BIND, ""))

	const zeros = "0000000-0000-0000-0000-000000000000"
	l.env = append(l.env, "LD_LIBRARY_PATH="+driver, "PATH="+driver+":/usr/bin:/bin", "STUB_UUID="+zeros)
	s.start("up", "--accounts", "node", "--exclude-gpu", "3") // experiments run as root, but not this test
	t.Cleanup(l.end)
	s.waitLed()
	ana.env = append(ana.env, "CVLAB_SERVER_URL=http://"+s.HTTP, "CVLAB_TOKEN="+l.tokenOf("ana"))
	l.eventually(time.Minute, "the GPUs to be known", func() bool {
		out, _, _ := ana.cvlab("machine", "list", "--json")
		return strings.Contains(out, "GPU-c"+zeros)
	})
	if _, err := os.Stat("/dev/nvidia-uvm"); err != nil {
		l.eventually(time.Minute, "nvidia-uvm to be loaded", func() bool {
			args, _ := os.ReadFile(driver + "/nvidia-modprobe.called")
			return string(args) == "-u -c 0\n"
		})
	}

	const works, fails = "✓ CUDA            m1: works on GPU ", "✗ CUDA            m1: "
	for setting, want := range map[string][]string{
		"":                    {works + "1, 2 as nobody", "- CUDA            m1: not checked on GPU 0,", "✓ ports           in use by the cvlab service, which runs as root"},
		"STUB_CUDA_GPUS=abdc": {works + "1 as nobody", fails + "a run that is assigned GPU 2 (GPU-c" + zeros + ") sees the GPUs [d" + zeros + "]"},
		"STUB_CUDA_ALL=1":     {fails + "a run that is assigned GPU 1 (GPU-b" + zeros + ") sees the GPUs [a" + zeros + ", b"},
		"STUB_CUDA_INIT=999":  {fails + "failed on GPU 1, 2 as nobody: exit code 1: cuInit: CUDA_ERROR_UNKNOWN (999)", "nvidia-modprobe"},
	} {
		l.must(os.WriteFile(variables, []byte("LD_LIBRARY_PATH="+driver+"\n"+setting+"\n"), 0o644))
		out, _, code := ana.cvlab("doctor")
		expectText(t, "doctor with "+setting, out, want...)
		if (setting != "" && code != exitFailed) || strings.Contains(out, "GPU 3") {
			t.Errorf("doctor with %s: exit code %d\n%s", setting, code, out)
		}
	}
}
