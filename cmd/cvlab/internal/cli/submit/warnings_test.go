package submit

import (
	"os"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/finddata"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestWarnOfDocker(t *testing.T) {
	t.Chdir(t.TempDir())
	for script, want := range map[string]string{
		"docker run --gpus all img":                    "",
		"docker run -d --name c img; docker exec c ls": "",
		"# sudo docker run img":                        "",
		"sudo docker pull img":                         "",
		"cat docker-compose.yml":                       "",
		"sudo -E docker run img":                       "sudo -E docker run",
		"sudo \\\n  docker run img":                    "sudo docker run",
		"/usr/bin/docker run img":                      "/usr/bin/docker run",
		"docker exec dev python train.py":              "docker exec",
		"podman images":                                "",
		"podman run img":                               "podman run",
		"c = docker.from_env()":                        "docker.from_env",
		"docker compose up":                            "docker compose",
	} {
		if err := os.WriteFile("train.sh", []byte(script), 0o644); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		warnOfDocker(&term.IO{Stderr: &out}, submittedCommand{words: []string{"bash", "train.sh"}})
		if got := out.String(); (got == "") != (want == "") || (want != "" && !strings.Contains(got, "`"+want+"`")) {
			t.Errorf("%q: got %q, want a warning about %q", script, got, want)
		}
	}
}

func TestUndecidedDatasetsAreNamedWithSizesAndAFlag(t *testing.T) {
	sized := func(ref string, bytes int64) *finddata.Dataset {
		return &finddata.Dataset{Ref: ref, Versions: []api.DatasetVersion{{Bytes: bytes}}}
	}
	var out strings.Builder
	d := dataSearch{ios: &term.IO{Stderr: &out}, spec: &fsm.Spec{}}
	d.found.Undecided = []*finddata.Dataset{sized("bo/big", 3<<30), sized("small", 1<<30)}
	d.complete(&report{}, &api.AddRequest{})
	for _, want := range []string{"bo/big (3.0 GiB), small (1.0 GiB)", "(4.0 GiB)", "--dataset bo/big"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the warning lacks %q: %s", want, &out)
		}
	}
}
