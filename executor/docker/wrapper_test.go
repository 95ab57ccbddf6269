//go:build full

package docker

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRewrite(t *testing.T) {
	// The fake client knows the label of one container of this attempt, which is called "ours".
	program := filepath.Join(t.TempDir(), "docker")
	if err := os.WriteFile(program, []byte("#!/bin/sh\ncase $* in *attempt*ours) echo m; esac"), 0o700); err != nil {
		t.Fatal(err)
	}
	env := map[string]string{"MARK": "m", "CVLAB_RUN_DIR": "/r", "CVLAB_GPU_UUIDS": "GPU-a,GPU-b", "CVLAB_VISIBLE_DEVICES": "2,3"}
	binds := map[string][]Bind{"/cvlab-run": {{Source: "/host"}, {Source: "/copy", Below: "data", ReadOnly: true}}}
	const own = "--label cvlab.attempt=m --label cvlab.run=/r --env MARK=m --env NVIDIA_VISIBLE_DEVICES=GPU-a,GPU-b"
	for _, c := range []struct {
		args, want      string // want is "" if the arguments stay the same
		warns, detaches bool
	}{
		{args: "run --rm --gpus all box train --gpus 1", want: `run OWN --rm --gpus "device=GPU-a,GPU-b" box train --gpus 1`},
		{args: "-l info container create --gpus=1 box", want: "-l info create OWN --gpus device=GPU-a box"},
		{args: "run --gpus device=3 box", want: "run OWN --gpus device=GPU-b box"},
		{args: "run --gpus device=0 box", want: "run OWN --gpus device=GPU-a box", warns: true},
		{args: "run -e CUDA_VISIBLE_DEVICES=2,3 box", want: "run OWN -e CUDA_VISIBLE_DEVICES=0,1 box"},
		{args: "run --privileged box", want: "run OWN --privileged --env CUDA_VISIBLE_DEVICES=GPU-a,GPU-b box"},
		{args: "run -ditv /cvlab-run:/w box", want: "run OWN -d -i -t -v /host:/w --volume /copy:/w/data:ro box", detaches: true},
		{args: "run -it box", want: "run OWN -t box"},
		{args: "run --mount type=bind,src=/cvlab-run,dst=/w -v x:/w/data box", want: "run OWN --mount type=bind,dst=/w,source=/host -v x:/w/data box"},
		{args: "run --detach=false -p80 -v /cvlab-host:/h box", want: "run OWN --detach=false -p=80 -v /cvlab-host:/h box"},
		{args: "start ours", detaches: true},
		{args: "exec -u 0 ours train"},
		{args: "exec -it theirs train", warns: true},
		{args: "compose up", warns: true},
		{args: "-H ssh://far.invalid run box", warns: true},
		{args: "build -t box ."},
	} {
		var said strings.Builder
		w := &wrapper{
			getenv: func(name string) string { return env[name] }, stderr: &said, markVariable: "MARK",
			ask: func(q Request, _ *os.File) (Response, error) { return Response{Binds: binds[q.Path]}, nil },
		}
		args, detaches, err := w.rewrite(program, strings.Fields(c.args))
		got := strings.Replace(strings.Join(args, " "), own, "OWN", 1)
		if err != nil || got != cmp.Or(c.want, c.args) || detaches != c.detaches || (said.Len() > 0) != c.warns {
			t.Errorf("%+v:\ngot %s, detaches = %t, warning %q, %v", c, got, detaches, &said, err)
		}
	}
}
