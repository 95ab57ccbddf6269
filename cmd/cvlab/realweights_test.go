//go:build integration

package main

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// loadWeights loads a file of each repository that it is given, and a torch hub checkpoint and
// entry point of the first.
const loadWeights = `import os, sys
import huggingface_hub, torch
for name in sys.argv[1:]:
    print("loaded", open(huggingface_hub.hf_hub_download("lab/" + name, "model.bin")).read())
    print("token", huggingface_hub.get_token())
state = torch.hub.load_state_dict_from_url(os.environ["HF_ENDPOINT"] + "/tiny.pth")
print("state", state["w"].item(), torch.hub.load("lab/nets:main", "answer", trust_repo=True, skip_validation=True))
`

func TestRealPretrainedWeightsTravel(t *testing.T) {
	python := needs.Frameworks(t) + "/bin/python"
	var serves atomic.Value // the only repository that the hub has at the moment
	serves.Store("tiny")
	hub := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := serves.Load().(string)
		if r.URL.Path != "/lab/"+name+"/resolve/main/model.bin" {
			http.Error(w, "gated", http.StatusUnauthorized)
			return
		}
		w.Header().Set("X-Repo-Commit", strings.Repeat("a", 40))
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, sha256.Sum256([]byte(name))))
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader("weights of "+name))
	}))
	defer hub.Close()
	// All other requests go to the same server, which refuses them.
	variables := "HF_ENDPOINT=" + hub.URL + " https_proxy=" + hub.URL + " HF_HUB_DISABLE_TELEMETRY=1 HF_HUB_DISABLE_XET=1"
	l := newPetsLab(t, diskOptions{})
	l.sh(`cat >load.py <<'END'
` + loadWeights + `END
torch=~/.cache/torch/hub; mkdir -p $torch/checkpoints $torch/lab_nets_main
echo 'def answer(): return 42' >$torch/lab_nets_main/hubconf.py
` + python + ` -c "import torch; torch.save({'w': torch.tensor(7)}, '$torch/checkpoints/tiny.pth')"
` + variables + " " + python + ` load.py tiny
echo hf_secret >~/.cache/huggingface/token
cvlab dataset add hf ~/.cache/huggingface --lab; cvlab dataset add torch ~/.cache/torch --lab`)
	serves.Store("other")
	run := "run -f --python none --env " + strings.ReplaceAll(variables, " ", " --env ")
	want := []string{"loaded weights of tiny", "loaded weights of other", "token None", "state 7 42"}
	l.sh(run+" --device m2 -- "+python+" load.py tiny other", append(want, "/hf, version", "/torch, version")...)
	bo := "export HOME=/nonexistent CVLAB_TOKEN=" + regexp.MustCompile(`cvu_\S+`).FindString(l.sh("cvlab token create --user bo")) + "; "
	run = bo + run + " --dataset hf --dataset torch"
	l.sh(run+" --device m1 -- "+python+" load.py tiny other", want...)
	l.sh(run+" --device m2 -- unshare --user --net "+python+" load.py tiny", "loaded weights of tiny", "state 7 42") // offline
	l.sh("test ! -e ~/.cache/huggingface/hub/models--lab--other")
}
